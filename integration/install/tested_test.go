package install

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// measured is one main job.
type measured struct {
	path, version, mode string
	deployed, shown     time.Duration
}

// row is the beginning of its row of the guide's table, in which each mode has a column.
func (m measured) row() string { return fmt.Sprintf("| %s | %s |", m.path, m.version) }

type measurements []measured

const testedFile = "../../docs/tested.md"

// guideTable is a table of the guide that tests write with -update, between two comments.
type guideTable struct{ file, begin, head string }

const tableEnd = "<!-- end of table -->\n"

var (
	testedTable = guideTable{testedFile, "<!-- tested: written by go test -update -->\n",
		"| Install method | Clouddriver | " + strings.Join(modes, " | ") + " |\n|---|---|" +
			strings.Repeat("---|", len(modes)) + "\n"}
	imagesTable = guideTable{"../../docs/benchmarks.md", "<!-- images: written by go test -env=container -update -->\n",
		"| Image | Compressed size |\n|---|---|\n"}
)

// read is the guide around the table, and the table's rows.
func (g guideTable) read(t *testing.T) (before string, rows []string, after string) {
	t.Helper()
	before, table, found := strings.Cut(read(t, g.file), g.begin)
	table, after, ended := strings.Cut(table, tableEnd)
	if !found || !ended {
		t.Fatalf("%s has no table between %q and %q", g.file, g.begin, tableEnd)
	}
	table, ours := strings.CutPrefix(table, g.head)
	if !ours {
		t.Fatalf("the table of %s begins with other columns than %q", g.file, g.head)
	}
	return before, strings.FieldsFunc(table, func(r rune) bool { return r == '\n' }), after
}

// put has a row, of which key is the beginning, stand in the table: with -update it is written, without it has to be
// there. It returns the row that was there.
func (g guideTable) put(t *testing.T, key, values string) string {
	t.Helper()
	before, rows, after := g.read(t)
	i := slices.IndexFunc(rows, func(r string) bool { return strings.HasPrefix(r, key) })
	was := ""
	if i >= 0 {
		was = rows[i]
	}
	switch {
	case !*update && i < 0:
		t.Errorf("%s has no row %q: go test -update writes it", g.file, key)
		return ""
	case !*update:
		return was
	case i < 0:
		rows = append(rows, key+values)
	default:
		rows[i] = key + values
	}
	slices.Sort(rows)
	must.NoError(t, os.WriteFile(g.file,
		[]byte(before+g.begin+g.head+strings.Join(rows, "\n")+"\n"+tableEnd+after), 0o644))
	return was
}

// check logs the measured times, and verifies that the support matrix lists each combination that was run.
func (ms measurements) check(t *testing.T) {
	t.Helper()
	var said strings.Builder
	for _, m := range ms {
		fmt.Fprintf(&said, "%-36s %-7s %-18s deploy %4d ms, shown %4d ms later\n", m.path, m.version, m.mode,
			m.deployed.Milliseconds(), m.shown.Milliseconds())
		if *environment == "container" {
			continue // the process environment writes the matrix
		}
		_, rows, _ := testedTable.read(t)
		cells := modeCells(rows, m.row())
		mode := slices.Index(modes, m.mode)
		if !*update && cells[mode] == "" {
			t.Errorf("%s does not list %s in mode %s: run go test -update", testedFile, m.row(), m.mode)
		}
		cells[mode] = "yes"
		testedTable.put(t, m.row(), " "+strings.Join(cells, " | ")+" |")
	}
	t.Logf("times:\n%s", &said)
}

// modeCells are the cells of a row, one for each mode; they are empty if the row is not there.
func modeCells(rows []string, beginning string) []string {
	cells := make([]string, len(modes))
	for _, row := range rows {
		if values, is := strings.CutPrefix(row, beginning); is {
			for i, value := range strings.SplitN(values, "|", len(modes)+1)[:len(modes)] {
				cells[i] = strings.TrimSpace(value)
			}
		}
	}
	return cells
}

// imageSizes checks the image sizes in the manual against the output of "make images".
func imageSizes(t *testing.T, built string) {
	t.Helper()
	lines := regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(imagePrefix)+
		`/([a-z-]+):\S+ +([0-9.]+) MB compressed$`).FindAllStringSubmatch(built, -1)
	if len(lines) != 3 {
		t.Errorf("the sizes of three images are not in\n%s", built)
	}
	for _, line := range lines {
		size, err := strconv.ParseFloat(line[2], 64)
		must.NoError(t, err)
		if line[1] == "fairlead-agent" && size > 45 {
			t.Errorf("the agent's image has %.1f MB, more than 45", size)
		}
		was := imagesTable.put(t, "| `"+line[1]+"` |", fmt.Sprintf(" %.1f MB |", size))
		var said float64
		if _, err := fmt.Sscanf(was, "| `"+line[1]+"` | %f MB |", &said); !*update &&
			(err != nil || size > 1.25*said || said > 1.25*size) {
			t.Errorf("%s has %.1f MB, and the guide says %q (%v)", line[1], size, was, err)
		}
	}
}

// TestGuideSaysWhatWasTested compares the table with the install paths, modes and versions that there are.
func TestGuideSaysWhatWasTested(t *testing.T) {
	var wanted []measured
	for _, version := range testenv.Versions() {
		for _, mode := range modes {
			for _, path := range append(slices.Clone(spinnakerPaths), ownBridges) {
				wanted = append(wanted, measured{path: path.name, version: version, mode: mode})
			}
		}
	}
	versions := testenv.Versions()
	wanted = append(wanted, measured{path: repositoryPath, version: versions[0], mode: "agent"},
		measured{path: repositoryPath, version: versions[len(versions)-1], mode: "agent"},
		measured{path: highlyAvailablePath, version: versions[0], mode: "infrastructure"})
	_, rows, _ := testedTable.read(t)
	for _, m := range wanted {
		if modeCells(rows, m.row())[slices.Index(modes, m.mode)] == "" {
			t.Errorf("%s does not list %s in mode %s: run FAIRLEAD_TEST_MATRIX=full go test -update",
				testedFile, m.row(), m.mode)
		}
	}
}
