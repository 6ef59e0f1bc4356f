package fastreads

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// compareAfterLoss lets the plugin keep models of a damaged cache, and compares the views after the repair.
func (f *fixture) compareAfterLoss(t *testing.T, churn *churn) {
	t.Helper()
	const fenceQuery = "SELECT epoch, repaired FROM fairlead_fence WHERE account = 'east'"
	var epochBefore, epoch, repaired int64
	must.NoError(t, f.db.QueryRowContext(t.Context(), fenceQuery).Scan(&epochBefore, &repaired))

	f.exec(t, "DELETE FROM cats_v1_pod WHERE id LIKE '%:east:%'")
	f.exec(t, "DELETE FROM cats_v1_replicaSet_rel WHERE id LIKE '%:east:%'")
	churn.change(t, eastCluster)
	for _, path := range workloadPaths() {
		_, err := f.read(t.Context(), fast, testenv.AdminUser, path)
		must.NoError(t, err)
	}

	must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(ctx context.Context) error {
		if err := f.db.QueryRowContext(ctx, fenceQuery).Scan(&epoch, &repaired); err != nil {
			return err
		}
		if epoch == epochBefore || repaired < 0 {
			return errors.New("the account is not repaired")
		}
		return nil
	}))
	f.compareAll(t)
}
