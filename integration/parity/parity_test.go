package parity

import (
	"flag"
	"testing"

	"github.com/fairlead/fairlead/integration/matrix"
	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/testenv"
)

// tableFlag names the document whose table is written again: -table=README.md.
var tableFlag = flag.String("table", "", "document whose table of views is replaced by this run's")

// leastViews with content is what the suite must not fall below, on each version and in each round.
const leastViews = 500

func TestCachedViewsOfBothAccountsAgree(t *testing.T) {
	corpusSeed := seed.Get(t)
	var columns []column
	versions, part := testenv.Versions(), uint32(1)
	if *tableFlag == "" {
		versions = matrix.Select(t, testenv.AvailableVersions(t))
	}
	if *tableFlag == "" && !matrix.Full() {
		part = 2 // every other view, and the others with the next seed
	}
	turn := uint32(corpusSeed % uint64(part))
	for _, version := range versions {
		t.Run(version, func(t *testing.T) {
			s := up(t, version, corpusSeed)
			rounds := rounds{}
			t.Run("corpus", func(t *testing.T) {
				s.settle(t, true)
				rounds["corpus"] = s.crawled(t, part, turn)
			})
			t.Run("churn", func(t *testing.T) {
				s.churn(t)
				s.settle(t, true)
				rounds["churn"] = s.crawled(t, part, turn)
			})
			rounds.print(t, s.Clouddriver.Version)
			columns = append(columns, rounds.columns(version)...)
			t.Run("search by pages", func(t *testing.T) { pages(t, s) })
			t.Run("cache refresh on demand", func(t *testing.T) { refreshes(t.Context(), t, s) })
			for _, part := range []struct {
				name string
				test func(*testing.T, *suite)
			}{
				{"account released and resumed", handBack},
				{"applications that polling evicts", evicted},
				{"custom resources that come and go", customKinds},
				{"after an operation's task the views show its effect", fresh},
				{"what stock Clouddriver errs on", stockErrs}, // the accounts differ from then on
			} {
				t.Run(part.name, func(t *testing.T) { part.test(t, s) })
			}
		})
	}
	if *tableFlag != "" && !t.Failed() {
		writeTable(t, *tableFlag, columns)
	}
}
