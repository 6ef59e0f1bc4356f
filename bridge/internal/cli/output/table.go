package output

import (
	"fmt"
	"io"
	"strings"
)

// Row writes the cells of a table's row; an empty one shows as a dash.
func Row(w io.Writer, cells ...string) {
	for i, c := range cells {
		// A cell is one line without tabs, or the table breaks, and without what steers a terminal: much of it is what
		// agents say.
		if cells[i] = OneLine(c); cells[i] == "" {
			cells[i] = "-"
		}
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
}
