# Prints a page without the passages that have the mark `mark`. The mark `full` keeps a passage out
# of the minimal handout, and `repository` keeps one out of the full handout's README. For example:
#
# - the text from <!-- full --> to <!-- /full -->, which may span lines, and
# - each table row that contains <!-- full row -->.
#
# Markdown does not format a line that starts with a comment, so such a mark must stand alone.
function fail(problem) {
  print "error: " page ": " problem >"/dev/stderr"
  exit 1
}

!index($0, "<!-- " mark " row -->") { text = text $0 "\n" }

END {
  opening = "<!-- " mark " -->"
  closing = "<!-- /" mark " -->"
  while (match(text, " ?" opening)) {
    before = substr(text, 1, RSTART - 1)
    text = substr(text, RSTART + RLENGTH)
    if (!match(text, closing) || index(substr(text, 1, RSTART), opening))
      fail("each " opening " needs a " closing)
    text = before substr(text, RSTART + RLENGTH)
  }
  if (index(text, closing))
    fail("each " closing " needs a " opening)
  gsub(/\n\n\n+/, "\n\n", text)
  printf "%s", text
}
