// Redraws a terminal in place, for commands that refresh their output. It must not depend on what is displayed.
#pragma once

#include <string_view>

namespace coterie::command {

/// Replaces the terminal's content with `body` followed by `footer`, which both consist of whole lines. Lines are cut
/// at the right edge. If there are too many, both parts are shortened, so that a long body cannot hide the footer.
void redraw_screen(std::string_view body, std::string_view footer);

}  // namespace coterie::command
