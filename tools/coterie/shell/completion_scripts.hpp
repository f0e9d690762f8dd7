// The completion scripts. They know no command: each passes the typed words to `coterie __complete`, and leaves the
// words after -- to the shell.
#pragma once

#include <string_view>

namespace coterie::command {

inline constexpr std::string_view bash_completion = R"sh(# bash completion for coterie

_coterie() {
  local i
  for ((i = 1; i < COMP_CWORD; i++)); do
    [ "${COMP_WORDS[i]}" = -- ] || continue
    if declare -F _command_offset >/dev/null; then
      _command_offset $((i + 1))
    else
      mapfile -t COMPREPLY < <(compgen -c -f -- "${COMP_WORDS[COMP_CWORD]}")
    fi
    return
  done
  mapfile -t COMPREPLY < <("${COMP_WORDS[0]/#\~/$HOME}" __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
  COMPREPLY=("${COMPREPLY[@]%%$'\t'*}")
}
complete -o default -F _coterie coterie
)sh";

inline constexpr std::string_view zsh_completion = R"sh(#compdef coterie

_coterie() {
  local -a candidates
  local dashes=${words[(ie)--]}
  if ((dashes < CURRENT)); then
    shift $dashes words
    ((CURRENT -= dashes))
    _normal
    return
  fi
  candidates=(${(f)"$(${~words[1]} __complete "${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if (($#candidates)); then
    candidates=("${(@)${(@)candidates//:/\\:}/$'\t'/:}")
    _describe coterie candidates
  else
    compset -P '--*='
    _files
  fi
}

if [[ $funcstack[1] == _coterie ]]; then _coterie "$@"; else compdef _coterie coterie; fi
)sh";

inline constexpr std::string_view fish_completion = R"sh(# fish completion for coterie

function __coterie_complete
    set -l typed (commandline -opc)
    set -l begun (commandline -ct)
    if set -l dashes (contains -i -- -- $typed)
        set -e typed[1..$dashes]
        complete -C (string join -- ' ' (string escape -- $typed) "$begun")
    else if set -l candidates (coterie __complete $typed[2..] "$begun" 2>/dev/null); and set -q candidates[1]
        printf '%s\n' $candidates
    else
        __fish_complete_path "$begun"
    end
end

complete -c coterie -f -a '(__coterie_complete)'
)sh";

}  // namespace coterie::command
