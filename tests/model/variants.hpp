// Explores a protocol and its variants, each of which omits one rule, and prints what verdicts.py reads.
#pragma once
#include <initializer_list>

#include "explore.hpp"

// Lets a model label each transition with a string literal, which is a printf format for at most one number.
class NamedSteps {
 public:
  template <class State>
  void show(uint32_t label, const State&, const State&) const {
    printf(formats_[label >> 8], label & 255);
    puts("");
  }

 protected:
  uint32_t step(const char* format, int number = 0) {
    uint32_t i = 0;
    while (i < formats_.size() && formats_[i] != format) i++;
    if (i == formats_.size()) formats_.push_back(format);
    return i << 8 | number;
  }

 private:
  std::vector<const char*> formats_;
};

template <class Model>
struct Variant {
  const char* name;
  Model model;
};

// These models are small enough to be explored completely in every test run.
template <class Model>
void explore_variants(std::initializer_list<Variant<Model>> variants) {
  static_assert(std::has_unique_object_representations_v<typename Model::State>);
  int number = 0;
  for (auto variant : variants) {
    printf("%2d %s\n", ++number, variant.name);
    Explorer<Model>(variant.model, 5'000'000).run();
  }
}
