# Formats the results of course/compare/run as a table with three rows for each test: Go's figures,
# ours, and their ratio. The variable `format` is text, csv or markdown.
#
# An input line has the test's name and Go's nine figures, then the name again and our nine figures.

# Formats a number with at least three significant digits. Anything else is returned unchanged.
function format_number(value) {
  if (value !~ /^[0-9]/) return value
  if (value == int(value) || value >= 1000) return sprintf("%.0f", value)
  if (value >= 100) return sprintf("%.1f", value)
  if (value >= 1) return sprintf("%.2f", value)
  return sprintf("%.3f", value)
}

# Stores a cell, and widens its column if necessary. CSV has no padding.
function set_cell(row, column, text) {
  cells[row, column] = text
  if (format != "csv" && length(text) > widths[column]) widths[column] = length(text)
}

# Appends a row. In awk, extra parameters such as `i` are local variables.
function add_row(test, side, figures,    i) {
  row_count++
  set_cell(row_count, 1, test)
  set_cell(row_count, 2, side)
  for (i = 1; i <= FIGURE_COUNT; i++) {
    set_cell(row_count, LABEL_COUNT + i, format_number(figures[i]))
  }
}

# Prints a row with its labels aligned left and its figures aligned right.
function print_row(row,    line, column, alignment) {
  for (column = 1; column <= COLUMN_COUNT; column++) {
    if (column > 1) line = line separator
    alignment = column <= LABEL_COUNT ? "-" : ""
    line = line sprintf("%" alignment widths[column] "s", cells[row, column])
  }
  if (format == "markdown") line = "| " line " |"
  print line
}

BEGIN {
  COLUMN_COUNT = split("title,side,seconds,peers,RPCs,operations,CPU s,peak MB," \
    "operations/s,RPCs/operation,CPU ms/operation", headings, ",")
  LABEL_COUNT = 2
  FIGURE_COUNT = COLUMN_COUNT - LABEL_COUNT
  for (column = 1; column <= COLUMN_COUNT; column++) set_cell(0, column, headings[column])

  separator = "  "
  if (format == "csv") separator = ","
  if (format == "markdown") separator = " | "
}

{
  for (i = 1; i <= FIGURE_COUNT; i++) {
    go[i] = $(1 + i)
    ours[i] = $(2 + FIGURE_COUNT + i)
    # Adding 0 turns the placeholders of a failed test into 0.
    ratio[i] = (go[i] + 0 != 0 && ours[i] + 0 != 0) ? ours[i] / go[i] : "-"
  }
  add_row($1, "Go", go)
  add_row($1, "ours", ours)
  add_row($1, "ratio", ratio)
}

END {
  print_row(0)
  if (format == "markdown") {
    print "| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |"
  }
  for (row = 1; row <= row_count; row++) print_row(row)
}
