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
    auto* g = add_group("cache", "caches of the processes");
    add(g, "list", "caches of this node", [this] { return cache_list(c); });
    auto* i = add(g, "invalidate", "remove a key, or everything, on all live nodes", [this] {
      return cache_invalidate(c, name_, has_key_->count() > 0 ? std::optional(key_) : std::nullopt, mark_);
    });
    i->add_option("NAME", name_)->required();
    has_key_ = i->add_option("KEY", key_);
    i->add_option("--mark", mark_, "only the entries with this mark")->check(not_empty())->excludes(has_key_);
  }

  void messages() {
    auto* s = add(&app, "send", "a message to whoever listens on the other nodes",
                  [this] { return send_message(c, name_, text_); });
    s->add_option("CHANNEL", name_)->required();
    s->add_option("BODY", text_)->required();
    add(&app, "listen", "messages from other nodes", [this] { return listen_to(c, name_); })
        ->add_option("CHANNEL", name_)
        ->required();
    auto* q = add(&app, "ask", "a question to whoever answers on all nodes; --timeout is for the answers",
                  [this] { return ask_question(c, key_, name_, text_); });
    q->add_option("CHANNEL", name_)->required();
    q->add_option("BODY", text_)->required();
    q->add_option("--of", key_, "this node alone, by name");
    auto* w = add(&app, "answer", "answer questions: a command gets each on its standard input, and prints the answer",
                  [this] { return answer_questions(c, name_, command_of("answer")); });
    w->add_option("CHANNEL", name_)->required();
    w->footer("Example: coterie answer shop.load -- uptime");
  }

  CLI::Option* has_key_ = nullptr;
  std::string name_, text_, key_, mark_;
};

}  // namespace

void add_message_words(grammar& g) { g.groups.push_back(std::make_shared<message_words>(g)); }

}  // namespace coterie::command
