package agentmetrics

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func formatResult(r report, err error) string {
	if err != nil {
		return err.Error()
	}
	var out strings.Builder
	fmt.Fprintln(&out, r.layout.families, r.layout.rejectedCount)
	for _, f := range r.layout.fields {
		fmt.Fprintf(&out, "%#v %v\n", f.series.seriesKey, r.sample(f).values)
	}
	return out.String()
}

// The store first learns the template's layout with 1 in place of each "$", and then decodes it with another value.
func FuzzDecodeReport_MatchesParser(f *testing.F) {
	const gauge = "# TYPE @ gauge\n"
	const histogram = "# TYPE @ histogram\n"
	templates := []string{
		strings.ReplaceAll(string(readAgentReport(f)), " 0\n", " $\n"),
		gauge + "@ $\n",
		gauge + "@ $",
		gauge + "@ $ 5\n",
		gauge + "@ 900 $\n",
		gauge + "@-3 $\n",
		gauge + "@{a=\"b\"}900 $\n",
		gauge + "@{b=\"} $\",a=\"\\n\"}\t $\n@ 7\n",
		gauge + "@ $\n@ 2\n",
		gauge + " # HELP @ $\n\n@ 2\n",
		gauge + "untyped $\n@ 2\n$\n",
		histogram + "@_count 9\n@_bucket{le=\"1\"} $\n@_sum 0.5\n",
		histogram + "@_bucket{le=\"$\"} 3\n@_sum $\n",
		histogram + "@_count $\n@_count 2\n",
		histogram + "@{le=\"1\"} $\n@ 4\n",
		"# TYPE other histogram\nother_count $\n" + gauge + "@ 2\n",
		"# TYPE @ summary\n@_count $\n@_sum $\n",
	}
	values := []string{"0", "-0", "7", "-7", "1.5", "1e+06", "1e19", "1e20", "1e999", "NaN", "inf", "-Inf", "0x1p2",
		"1_0", "", "2 ", "2\t3", "2 3", "2\r", "2\nx 3"}
	for _, template := range templates {
		for _, value := range values {
			f.Add(template, value)
		}
	}

	f.Fuzz(func(t *testing.T, template, value string) {
		if len(template)*len(value) > 1<<20 {
			return
		}
		template = strings.ReplaceAll(template, "@", "fairlead_agent_x")
		s := New(nil)
		for _, current := range []string{"1", value} {
			text := []byte(strings.ReplaceAll(template, "$", current))
			if len(text) > MaxReportBytes {
				return
			}
			got := formatResult(s.decodeReport(text))
			if want := formatResult(parseReport(text)); got != want {
				t.Fatalf("report:\n%s\ngot:\n%s\nwant:\n%s", text, got, want)
			}
			_ = s.Put(numberedAgent(0), text) // Rejections are expected.
		}

		s.Drop(numberedAgent(0).SessionID)
		expectTableSize(t, s, 0, 0)
	})
}

func expectTableSize(t *testing.T, s *Store, layoutCount, seriesCount int) {
	t.Helper()
	if len(s.layouts.byKey) != layoutCount || len(s.layouts.series) != seriesCount {
		t.Fatalf("got %d layouts and %d series, want %d and %d", len(s.layouts.byKey), len(s.layouts.series),
			layoutCount, seriesCount)
	}
}

func TestPut_DoesNotParseKnownLayout(t *testing.T) {
	s := New(nil)
	text := readAgentReport(t)
	agent := numberedAgent(0)

	allocations := testing.AllocsPerRun(10, func() { must.NoError(t, s.Put(agent, text)) })
	if allocations > 10 {
		t.Errorf("got %g allocations for a report, want at most 10", allocations)
	}
}

func accountReport(account, value int) []byte {
	return fmt.Appendf(nil, "# TYPE fairlead_agent_x counter\nfairlead_agent_x{account=\"%d\"} %d\n", account, value)
}

func TestStore_KeepsOnlyLayoutsInUse(t *testing.T) {
	s := New(nil)
	must.NoError(t, s.Put(numberedAgent(0), accountReport(0, 1)))
	must.NoError(t, s.Put(numberedAgent(1), accountReport(0, 22)))
	expectTableSize(t, s, 1, 1)

	for account := range 100 {
		must.NoError(t, s.Put(numberedAgent(1), accountReport(account, 1)))
	}
	expectTableSize(t, s, 2, 2)

	s.Drop(numberedAgent(0).SessionID)
	expectTableSize(t, s, 1, 1)
}

func TestStore_RestoresLayoutThatWasDeletedDuringPut(t *testing.T) {
	s := New(nil)
	must.NoError(t, s.Put(numberedAgent(0), accountReport(0, 1)))
	decoded, err := s.decodeReport(accountReport(0, 2))
	must.NoError(t, err)

	s.Drop(numberedAgent(0).SessionID)
	s.saveSnapshot(numberedAgent(1), decoded)
	expectTableSize(t, s, 1, 1)

	s.Drop(numberedAgent(1).SessionID)
	expectTableSize(t, s, 0, 0)
}
