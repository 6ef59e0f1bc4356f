package output

import (
	"fmt"
	"io"
	"strings"
)

// PrintRow writes one table row. It prints empty cells as a dash.
func PrintRow(w io.Writer, cells ...string) {
	for i, c := range cells {
		// Tabs and newlines would break the table, and text from agents may contain terminal control characters.
		if cells[i] = OneLine(c); cells[i] == "" {
			cells[i] = "-"
		}
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
}
