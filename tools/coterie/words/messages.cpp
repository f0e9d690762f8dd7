// The commands and options for caches, messages and questions.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class message_words : word_group {
 public:
  explicit message_words(grammar& g) : word_group(g) {
    caches();
    messages();
  }

 private:
  void caches() {
    auto* g = add_group("cache", "Inspect and invalidate your applications' in-process caches");
    add(g, "list", "List this node's caches with their invalidation counts", [this] { return cache_list(c); });
    auto* i = add(g, "invalidate", "Invalidate a cache, a key or a tag on all nodes, which needs a quorum", [this] {
      return cache_invalidate(c, name_, has_key_->count() > 0 ? std::optional(key_) : std::nullopt, mark_);
    });
    i->add_option("NAME", name_, "The name of the cache")->required();
    has_key_ = i->add_option("KEY", key_, "The key to invalidate [default: all keys]");
    i->add_option("--tag", mark_, "Invalidate only the entries with this tag")
        ->type_name("TAG")
        ->check(not_empty())
        ->excludes(has_key_);
  }

  void messages() {
    auto* s = add(&app, "send", "Publish a message to a channel's subscribers on the other nodes",
                  [this] { return send_message(c, name_, text_); });
    s->add_option("CHANNEL", name_, "The name of the channel")->required();
    s->add_option("BODY", text_, "The content to send")->required();
    add(&app, "listen", "Subscribe to a channel, and print the messages from other nodes",
        [this] { return listen_to(c, name_); })
        ->add_option("CHANNEL", name_, "The name of the channel")
        ->required();
    auto* q =
        add(&app, "ask", "Send a request on a channel to all nodes, and print their replies (see 'coterie answer')",
            [this] { return ask_question(c, key_, name_, text_); });
    q->add_option("CHANNEL", name_, "The name of the channel")->required();
    q->add_option("BODY", text_, "The content to send")->required();
    q->add_option("--of", key_, "Send the request only to the node with this name")->type_name("NODE");
    auto* w = add(&app, "answer", "Reply to the requests on a channel by running a command",
                  [this] { return answer_questions(c, name_, command_of("answer")); });
    show_command_argument(w);
    w->add_option("CHANNEL", name_, "The name of the channel")->required();
  }

  CLI::Option* has_key_ = nullptr;
  std::string name_, text_, key_, mark_;
};

}  // namespace

void add_message_words(grammar& g) {
  g.groups.push_back(std::make_shared<message_words>(g));
  g.add_example("cache invalidate", "coterie cache invalidate prices article-17");
  g.add_example("cache invalidate", "coterie cache invalidate prices --tag books");
  g.add_example("send", "coterie --node a send shop.news 'prices changed'");
  g.add_example("listen", "coterie --node b listen shop.news");
  g.add_note("ask",
             "The global option --timeout limits the wait for replies. The exit status is 1 if a node did not reply.");
  g.add_example("ask", "coterie ask shop.load '' --timeout 2s");
  g.add_note("answer",
             "The command runs once for each request. It reads the request from standard input, and writes the reply "
             "to standard output.");
  g.add_example("answer", "coterie answer shop.load -- uptime");
}

}  // namespace coterie::command
