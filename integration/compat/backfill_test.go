package compat

import (
	"context"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const clustersTable = "cats_v1_clusters"

// clusterIndex is the progress of the backfill, with which a current bridge periodically indexes the rows of an older
// one. Unlike any other write, the backfill keeps a row's time.
type clusterIndex struct{ unindexedRows, sumOfTimes int64 }

func (i *install) readClusterIndex(ctx context.Context) (index clusterIndex) {
	i.t.Helper()
	db, err := testenv.OpenDatabase(i.MySQL.DSN)
	must.NoError(i.t, err)
	defer db.Close()
	const query = "SELECT COUNT(*) - COUNT(application), COALESCE(SUM(last_updated), 0) FROM " + clustersTable
	must.NoError(i.t, db.QueryRowContext(ctx, query).Scan(&index.unindexedRows, &index.sumOfTimes))
	return index
}

// backfilledSince returns the number of rows that were indexed, or zero if any row was also rewritten.
func (c clusterIndex) backfilledSince(earlier clusterIndex) int64 {
	if c.sumOfTimes != earlier.sumOfTimes {
		return 0
	}
	return earlier.unindexedRows - c.unindexedRows
}
