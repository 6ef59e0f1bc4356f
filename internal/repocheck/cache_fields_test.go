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
	text.WriteString("\nA reduced custom resource keeps its labels and all other fields, with these exceptions:\n\n")
	fmt.Fprintf(&text, "* Of its own annotations, it has only `%s`.\n",
		strings.Join(cachefields.AnnotationsOfCustomKinds(), "`, `"))
	fmt.Fprintf(&text, "* Of the containers at any depth, it has only `%s`.\n", cachefields.ContainersOfCustomKinds)
	fmt.Fprintf(&text, "* It lacks `metadata.resourceVersion`, and these fields at any depth: `%s`.\n",
		strings.Join(cachefields.OmittedFromCustomKinds(), "`, `"))
	checkSection(t, manual+"/reference/data.md", "fields", text.String())
}
