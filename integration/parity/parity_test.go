package parity

import (
	"flag"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/testenv"
)

// tableFlag is the document whose table is regenerated, as in -table=README.md.
var tableFlag = flag.String("table", "", "document whose table of views is replaced by this run's")

// minViews is the minimum number of views with content, for each version and in each round.
const minViews = 500

func TestCachedViews_AgreeWithStock(t *testing.T) {
	corpusSeed := seed.Get(t)
	var columns []column
	versions, part := testenv.Versions(), uint32(1)
	if *tableFlag == "" {
		versions = matrix.Select(t, testenv.AvailableVersions(t))
	}
	if *tableFlag == "" && !matrix.Full() {
		part = 2 // compare half of the views; the next seed selects the other half
	}
	shard := uint32(corpusSeed % uint64(part))
	for _, version := range versions {
		t.Run(version, func(t *testing.T) {
			s := newSuite(t, version, corpusSeed)
			rounds := roundResults{}
			t.Run("corpus", func(t *testing.T) {
				s.awaitSettled(t, true)
				rounds["corpus"] = s.compareViews(t, part, shard)
			})
			t.Run("churn", func(t *testing.T) {
				s.churn(t)
				s.awaitSettled(t, true)
				rounds["churn"] = s.compareViews(t, part, shard)
			})
			rounds.report(t, s.Clouddriver.Version)
			columns = append(columns, rounds.columns(version)...)
			t.Run("search by pages", func(t *testing.T) { testSearchPagination(t, s) })
			t.Run("cache refresh on demand", func(t *testing.T) { testOnDemandRefresh(t.Context(), t, s) })
			for _, part := range []struct {
				name string
				test func(*testing.T, *suite)
			}{
				{"full rows", testFullRows},
				{"account released and resumed", testReleaseAndResume},
				{"applications that polling evicts", testEvictedApplication},
				{"custom kinds added and removed", testCustomKinds},
				{"after an operation's task the views show its effect", testOperationEffects},
				// must be last, because the accounts differ afterward
				{"known bugs of the built-in provider", testStockBugs},
			} {
				t.Run(part.name, func(t *testing.T) { part.test(t, s) })
			}
		})
	}
	if *tableFlag != "" && !t.Failed() {
		writeTable(t, *tableFlag, columns)
	}
}
