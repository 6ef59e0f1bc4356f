package agentmetrics

import (
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/prometheus/common/expfmt"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const benchmarkAgents = 2500

// readAgentReport returns the forwarded families of the real agent in "make bench-fleet", with its version replaced.
func readAgentReport(t testing.TB) []byte {
	t.Helper()
	text, err := os.ReadFile("testdata/report.txt")
	must.NoError(t, err)
	return text
}

func numberedAgent(number int) Agent {
	name := fmt.Sprint("agent-", number)
	return Agent{SessionID: name, Name: name, Identity: name}
}

func newBenchmarkStore(b *testing.B, text []byte) *Store {
	s := New(nil)
	for i := range benchmarkAgents {
		must.NoError(b, s.Put(numberedAgent(i), text))
	}
	return s
}

func BenchmarkPut_KnownLayout(b *testing.B) {
	text := readAgentReport(b)
	s := newBenchmarkStore(b, text)

	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		must.NoError(b, s.Put(numberedAgent(i%benchmarkAgents), text))
	}
}

func BenchmarkPut_NewLayout(b *testing.B) {
	text := readAgentReport(b)
	s := New(nil)

	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		must.NoError(b, s.Put(numberedAgent(0), fmt.Appendf(text, "# %d\n", i)))
	}
}

func BenchmarkSummary(b *testing.B) {
	s := newBenchmarkStore(b, readAgentReport(b))
	encoder := expfmt.NewEncoder(io.Discard, expfmt.NewFormat(expfmt.TypeTextPlain))

	b.ReportAllocs()
	for b.Loop() {
		for family := range s.Summary() {
			must.NoError(b, encoder.Encode(family))
		}
	}
}
