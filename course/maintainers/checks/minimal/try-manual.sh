#!/usr/bin/env bash
# Follows every relative link and tries every command in the manual of the minimal handout in the
# current folder. To save time, a command that would run tests must only select some.
# shellcheck disable=SC2016 # The backquotes are Markdown's.
set -u
problems=0

report() {
  echo "$page: $1"
  problems=$((problems + 1))
}

# Prints the anchors that GitHub gives to the headings of a page.
list_anchors() {
  sed -n 's/^#\+ //p' "$1" | tr 'A-Z ' 'a-z-' | tr -cd 'a-z0-9_\n-'
}

follow_link() {
  local file=${1%%#*} target=$page
  [ -z "$file" ] || target=$(dirname "$page")/$file
  [ -f "$target" ] && { [[ $1 != *#* ]] || list_anchors "$target" | grep -qx -- "${1#*#}"; }
}

# Prints the commands in the code blocks and code spans of a page.
list_commands() {
  {
    sed -n 's/^     *//p; /^```sh/,/^```/p' "$1" | sed 's/  *# .*//'
    sed '/^```/,/^```/d' "$1" | tr '\n' ' ' | grep -o '`[^`]*`' | tr -d '`'
  } | tr -s ' ' | grep -E '^([A-Z_]+=[^ ]* )*(make|cargo|tar)( |$)' | sort -u
}

try_command() {
  case $1 in
    # Only the full handout reads the other variables, and the minimal one would ignore them.
    LAB_RUNS=* | LAB_JOBS=*) try_command "${1#* }" ;;
    *LAB_*) false ;;
    *" >"*) try_command "${1%% >*}" ;;
    "make lab"* | "make debug "* | "make update "*) bash -c "$1 --dry-run" ;;
    *"cargo test"*" -- "*) bash -c "${1% --list} --list" | grep ': test$' ;;
    *"cargo test"*) bash -c "$1 -- --list" | grep ': test$' ;;
    *) bash -c "$1" ;;
  esac
}

for page in README.md docs/*.md; do
  while read -r link; do
    follow_link "$link" || report "broken link: $link"
  done < <(sed '/^```/,/^```/d' "$page" | grep -oP '\]\(\K(?!https?:)[^)]+')
  while read -r command; do
    echo "trying: $command"
    output=$(try_command "$command" 2>&1 </dev/null) || report "failed: $command"$'\n'"$output"
  done < <(list_commands "$page")
  ! grep -n -- '<!--' "$page" || report "a mark is left"
done
[ $problems = 0 ]
