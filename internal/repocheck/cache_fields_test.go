package repocheck_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/cachefields"
)

func TestDataPage_ListsCachedFields(t *testing.T) {
	var text strings.Builder
	text.WriteString("| Kinds | Needed for | Fields |\n|---|---|---|\n")
	for _, e := range cachefields.Table() {
		if e.Reader != cachefields.AgentOnly {
			fmt.Fprintf(&text, "| %s | %s | `%s` |\n", cmp.Or(strings.Join(e.Kinds, ", "), "All"), e.Reader,
				strings.Join(e.Paths, "`<br>`"))
		}
	}
	fmt.Fprintf(&text, "\nA reduced custom resource lacks only `%s`.\n",
		strings.Join(cachefields.OmittedFromCustomKinds(), "`, `"))
	checkSection(t, manual+"/secure/data.md", "fields", text.String())
}
