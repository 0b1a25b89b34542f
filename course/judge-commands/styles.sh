# shellcheck shell=bash disable=SC2154
# `course/judge styles [NAME...]` crosses mutants with styles, and prints a Markdown table with one
# row for each pair. A style is a wire format from course/formats, or a correct solution such as
# right/pre-vote. The verdicts are those of `course/judge diagnoses`, and:
#
#   could not check   There is no diagnosis, and the message says which RPCs could not be read.
#   does not apply    The two changes conflict, so the pair is not counted.
#
# The command exits with code 1 if a verdict is "unexpected" or "none". The messages are saved in
# target/diagnoses.

# shellcheck source=course/judge-commands/diagnoses.sh
. "$course/judge-commands/diagnoses.sh"

# print_pair_row MUTANT STYLE VERDICT [DIAGNOSIS]
print_pair_row() {
  echo "$3" >>"$verdicts_file"
  echo "| \`${1#*/}\` | \`$2\` | ${4:-} | $3 |"
}

# judge_pair MUTANT STYLE: makes the solution in the copy fail, and prints the pair's row.
judge_pair() {
  local mutant=$1
  local style=$2
  local file=$messages_folder/${mutant#*/}.${style/\//-}.txt
  local verdict
  save_failure_message "$mutant" "$file"
  verdict=$(judge_message "$mutant" "$file")
  if [ "$verdict" = none ] && grep -q '^Some RPCs could not be read' "$file"; then
    verdict="could not check"
  fi
  print_pair_row "$mutant" "$style" "$verdict" "$(sed -n '/^Why: /{s///p;q}' "$file")"
}

# Succeeds if the solution in the copy compiles.
does_compile() {
  capture cargo build -q -p raft -p kvraft
}

# judge_in_formats MUTANT: prints the mutant's row for each selected wire format.
judge_in_formats() {
  local mutant=$1
  local is_adapted=yes
  enter_solution_copy "$mutant"
  "$course/formats/adapt"
  does_compile || is_adapted=no
  for WIRE_FORMAT in "${selected_formats[@]}"; do
    export WIRE_FORMAT
    if [ "$is_adapted" = yes ]; then
      judge_pair "$mutant" "$WIRE_FORMAT"
    else
      print_pair_row "$mutant" "$WIRE_FORMAT" "does not apply"
    fi
  done
}

# judge_in_solution MUTANT SOLUTION: prints the row for the mutant on top of a correct solution.
judge_in_solution() {
  local mutant=$1
  local solution=$2
  enter_solution_copy "$solution"
  disable_own_assertions
  if [ -z "$(patch_header Base "$mutant")" ] && apply_diff "$mutant" 2>/dev/null && does_compile
  then
    judge_pair "$mutant" "$solution"
  else
    print_pair_row "$mutant" "$solution" "does not apply"
  fi
}

# judge_in_styles MUTANT: prints all of the mutant's rows.
judge_in_styles() {
  local solution
  if [ ${#selected_formats[@]} -gt 0 ]; then
    judge_in_formats "$1"
  fi
  for solution in "${selected_solutions[@]}"; do
    judge_in_solution "$1" "$solution"
  done
}

# Fills `selected_formats` and `selected_solutions` from STYLES.
select_styles() {
  local styles style
  read -ra styles <<<"${STYLES:-}"
  if [ ${#styles[@]} -eq 0 ]; then
    select_solutions right
    styles=("${wire_formats[@]}" "${solutions[@]}")
  fi
  selected_formats=()
  selected_solutions=()
  for style in "${styles[@]}"; do
    if [[ " ${wire_formats[*]} " = *" $style "* ]]; then
      selected_formats+=("$style")
    elif [[ $style = right/* && -f $course/$style.patch ]]; then
      selected_solutions+=("$style")
    else
      die "there is no style \"$style\". Use right/NAME, or one of: ${wire_formats[*]}"
    fi
  done
}

main() {
  select_styles
  select_solutions mutants "$@"
  acquire_scratch_folder
  mkdir -p "$messages_folder"
  touch "$verdicts_file"
  export LAB_PICTURE=0 LAB_STRICT=1
  echo "| mutant | style | diagnosis | verdict |"
  echo "| --- | --- | --- | --- |"
  run_each judge_in_styles "${solutions[@]}"
  echo
  sort "$verdicts_file" | uniq -c
  if ! grep -qvx 'does not apply' "$verdicts_file"; then
    echo "No pair could be checked."
    return 1
  fi
  [ ${#failures[@]} -eq 0 ] && ! grep -qxE 'unexpected|none' "$verdicts_file"
}
