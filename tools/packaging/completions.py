"""Completions of the coterie command for bash, zsh and fish, from what it says of itself.

All three walk along the words typed so far: a command leads into the next table, an option that takes a value swallows the
next word, and what stands behind -- is a command of the user's own.
"""

import re

from command_help import Command, Word

BASH = """# bash completion for coterie, made from its --help.

_coterie_words() { # COMMAND: what may follow
  case $1 in
%(words)s
  esac
}

_coterie_values() { # COMMAND OPTION: fails when it takes no value, else prints those that it may have; none = any
  case $1 in
%(values)s
  *) return 1 ;;
  esac
}

_coterie() {
  local current=${COMP_WORDS[COMP_CWORD]} command="" option="" word i
  COMPREPLY=()
  for ((i = 1; i < COMP_CWORD; i++)); do
    word=${COMP_WORDS[i]}
    if [ "$word" = = ]; then
      [ "$i" = $((COMP_CWORD - 1)) ] && option=${COMP_WORDS[i - 1]}
    elif [ -n "$option" ]; then
      option=""
    elif [ "$word" = -- ]; then
      if declare -F _command_offset >/dev/null; then
        _command_offset $((i + 1))
      else
        mapfile -t COMPREPLY < <(compgen -c -f -- "$current")
      fi
      return
    elif [[ $word = -* ]]; then
      _coterie_values "$command $word" >/dev/null && option=$word
    elif [[ " $(_coterie_words "$command") " = *" $word "* ]]; then
      command+=" $word"
    fi
  done
  if [ "$current" = = ]; then
    current="" option=${COMP_WORDS[COMP_CWORD - 1]}
  fi
  if [ -n "$option" ]; then
    mapfile -t COMPREPLY < <(compgen -W "$(_coterie_values "$command $option")" -- "$current")
  else
    word=$(_coterie_words "$command")
    [[ $current = -* || $word = -* ]] || word=${word%%%% --*} # options when one is begun, or when there is nothing else
    mapfile -t COMPREPLY < <(compgen -W "$word" -- "$current")
  fi
}
complete -o default -F _coterie coterie
"""

ZSH = """#compdef coterie
# zsh completion for coterie, made from its --help.

_coterie_words() { # COMMAND: into `commands` and `options`
  case $1 in
%(words)s
  esac
}

_coterie_values() { # COMMAND OPTION: fails when it takes no value, else those that it may have in `reply`; none = any
  reply=()
  case $1 in
%(values)s
  *) return 1 ;;
  esac
}

_coterie() {
  local at="" option="" word i
  local -a commands options reply
  _coterie_words ""
  for ((i = 2; i < CURRENT; i++)); do
    word=$words[i]
    if [[ -n $option ]]; then
      option=""
    elif [[ $word == -- ]]; then
      words=("${(@)words[i + 1, -1]}")
      ((CURRENT -= i))
      _normal
      return
    elif [[ $word == -* ]]; then
      _coterie_values "$at $word" && option=$word
    elif ((${commands[(I)$word:*]})); then
      at+=" $word"
      _coterie_words "$at"
    fi
  done
  if [[ -z $option && $words[CURRENT] == --*=* ]]; then
    option=${words[CURRENT]%%%%=*}
    compset -P '*='
    _coterie_values "$at $option"
  fi
  if [[ -n $option ]]; then
    if (($#reply)); then compadd -a reply; else _files; fi
  elif (($#commands)) && [[ $words[CURRENT] != -* ]]; then
    _describe command commands
  elif [[ $words[CURRENT] == -* ]]; then
    _describe -o option options
  else
    _files
  fi
}
_coterie "$@"
"""

FISH = """# fish completion for coterie, made from its --help.

function __coterie_walk --description 'the command that these words lead to; -- when it is one of the user'
    set -l at
    set -l value no
    for word in $argv[2..]
        if test $value = yes
            set value no
        else if test "$word" = --
            set at --
            break
        else if contains -- "$at $word" %(values)s
            set value yes
        else if contains -- "$at $word" %(commands)s
            set at "$at $word"
        end
    end
    printf '%%s\\n' "$at"
end

# fish asks this for every command at each tab, so the last walk is kept.
function __coterie_at --argument-names wanted --description 'whether the words so far lead to this command'
    set -l typed (commandline -pc)
    if test "$typed" != "$__coterie_typed"
        set -g __coterie_typed $typed
        set -g __coterie_command (__coterie_walk (commandline -opc))
    end
    test "$__coterie_command" = "$wanted"
end

complete -c coterie -f
%(lines)s
"""


def at(command: Command) -> str:
    return "".join(" " + word for word in command.path)


def quoted(text: str) -> str:
    return "'" + text.replace("'", "'\\''") + "'"


def options_of(command: Command, commands: list[Command]) -> list[Word]:
    """With those of coterie itself, which each command takes."""
    everywhere = [o for o in commands[0].options if o.name not in ("--help", "--version")]
    return command.options + (everywhere if command.path else [])


def short(option: Word) -> str:
    return re.split(r";|\. (?=[A-Z])|, e\.g\.", option.text)[0]


def bash(commands: list[Command]) -> str:
    words, values = [], []
    for command in commands:
        options = options_of(command, commands)
        names = command.commands + [c for a in command.arguments for c in a.choices] + [o.name for o in options]
        words.append(f"  {quoted(at(command))}) echo {quoted(' '.join(names))} ;;")
        values += [f"  {quoted(f'{at(command)} {o.name}')}) echo {quoted(' '.join(o.choices))} ;;" for o in options if o.value]
    return BASH % {"words": "\n".join(words), "values": "\n".join(values)}


def zsh(commands: list[Command]) -> str:
    texts = {at(command): command.text for command in commands}
    words, values = [], []
    for command in commands:
        options = options_of(command, commands)
        below = [quoted(f"{name}:{texts[f'{at(command)} {name}']}") for name in command.commands]
        below += [quoted(f"{choice}:{a.name}") for a in command.arguments for choice in a.choices]
        told = [quoted(f"{o.name}:{short(o)}") for o in options]
        words.append(f"  {quoted(at(command))})\n    commands=({' '.join(below)})\n    options=({' '.join(told)})\n    ;;")
        values += [f"  {quoted(f'{at(command)} {o.name}')}) reply=({' '.join(o.choices)}) ;;" for o in options if o.value]
    return ZSH % {"words": "\n".join(words), "values": "\n".join(values)}


def fish(commands: list[Command]) -> str:
    def text(s: str) -> str:
        return "'" + s.replace("\\", "\\\\").replace("'", "\\'") + "'"
    lines, values, known = [], [], []
    for command in commands:
        here = f"complete -c coterie -n {text('__coterie_at ' + text(at(command)))}"
        for name in command.commands:
            known.append(text(f"{at(command)} {name}"))
            lines.append(f"{here} -a {name} -d {text(next(c.text for c in commands if c.path == [*command.path, name]))}")
        for argument in command.arguments:
            lines.append(f"{here} -a {text(' '.join(argument.choices))}" if argument.choices else f"{here} -F")
        for o in options_of(command, commands):
            value = f" -x -a {text(' '.join(o.choices))}" if o.choices else " -r -F" if o.value else ""
            lines.append(f"{here} -l {o.name.removeprefix('--')}{value} -d {text(short(o))}")
            if o.value:
                values.append(text(f"{at(command)} {o.name}"))
    return FISH % {"values": " ".join(values), "commands": " ".join(known), "lines": "\n".join(lines)}
