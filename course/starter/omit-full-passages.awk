# Prints a page of the manual without its passages about the full handout. These are:
#
# - the text from <!-- full --> to <!-- /full -->, which may span lines, and
# - each table row that contains <!-- full row -->.
#
# Markdown does not format a line that starts with a comment, so such a mark must stand alone.
function fail(problem) {
  print "error: " page ": " problem >"/dev/stderr"
  exit 1
}

!/<!-- full row -->/ { text = text $0 "\n" }

END {
  while (match(text, / ?<!-- full -->/)) {
    before = substr(text, 1, RSTART - 1)
    text = substr(text, RSTART + RLENGTH)
    if (!match(text, /<!-- \/full -->/) || index(substr(text, 1, RSTART), "<!-- full -->"))
      fail("each <!-- full --> needs a <!-- /full -->")
    text = before substr(text, RSTART + RLENGTH)
  }
  if (index(text, "<!-- /full -->"))
    fail("each <!-- /full --> needs a <!-- full -->")
  gsub(/\n\n\n+/, "\n\n", text)
  printf "%s", text
}
