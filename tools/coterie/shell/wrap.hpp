// Wraps text to the width of the terminal. It must not depend on what is displayed.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "shell/output.hpp"

namespace coterie::command {

/// Returns the label, in its colour, and the text, as whole lines. On a terminal, lines break between words, and the
/// text is indented to follow the label. A long word or a `quoted command` stays whole, so that it can be copied. For a
/// pipe or a file, the result is one line. Neither argument may contain control characters.
std::string wrapped(std::string_view label, std::string_view text, colour label_colour = colour::none);

/// Returns the remedy that follows a text whose label had this width.
std::string wrapped_remedy(std::size_t label_width, std::string_view remedy);

}  // namespace coterie::command
