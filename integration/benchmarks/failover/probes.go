package failover

import (
	"context"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
)

// countConnected counts the accounts that have a session on any bridge except excludedBridge.
func (b *bench) countConnected(ctx context.Context, excludedBridge string) (n int, err error) {
	err = b.db.QueryRowContext(ctx,
		"SELECT COUNT(DISTINCT account) FROM fairlead_session WHERE bridge <> ? AND account LIKE 'fleet-%'",
		excludedBridge).Scan(&n)
	return n, err
}

// logDisconnected logs the accounts that have no session.
func (b *bench) logDisconnected(ctx context.Context) error {
	for _, c := range b.clusters {
		var n int
		if err := b.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM fairlead_session WHERE account = ?",
			c.Name).Scan(&n); err != nil {
			return err
		}
		if n == 0 {
			b.Logf("account %s has no session now", c.Name)
		}
	}
	return nil
}

// trackServiceRows installs a trigger that records deleted Service rows, and saves the time at which each row was
// written. The benchmark never changes or deletes a Service.
func (b *bench) trackServiceRows(ctx context.Context) error {
	for _, statement := range []string{
		"CREATE TABLE bench_deleted (id VARCHAR(352))",
		"CREATE TRIGGER bench_noted AFTER DELETE ON cats_v1_service FOR EACH ROW INSERT INTO bench_deleted VALUES (OLD.id)",
		"CREATE TABLE bench_steady (PRIMARY KEY (id)) AS SELECT id, last_updated FROM cats_v1_service",
	} {
		if _, err := b.db.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// recordNeedlessWrites records how many Service rows were deleted or rewritten, although Services never change.
func (b *bench) recordNeedlessWrites(ctx context.Context) error {
	var deleted, written float64
	if err := b.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM bench_deleted").Scan(&deleted); err != nil {
		return err
	}
	if err := b.db.QueryRowContext(ctx,
		"SELECT COUNT(*) FROM bench_steady b LEFT JOIN cats_v1_service s ON s.id = b.id WHERE s.last_updated IS NULL OR s.last_updated <> b.last_updated").Scan(&written); err != nil {
		return err
	}
	b.Record(measurement.Measurement{
		Description: "rows deleted, or written again, of objects that did not change",
		Value:       deleted + written,
		Target:      "0",
		Met:         measurement.AtMost(deleted+written, 0),
	})
	return nil
}

// measureCacheLag repeatedly changes a resource in an otherwise idle cluster until ctx is done. It returns the seconds
// until each change was cached.
func (b *bench) measureCacheLag(ctx context.Context) (took []float64) {
	for ctx.Err() == nil {
		i := rand.IntN(b.probeClusters)
		c, a := b.clusters[i], b.applications[2*i]
		began := time.Now()
		c.Touch("replicasets", a.Namespace, a.ReplicaSet())
		version := strconv.FormatInt(c.Version(), 10)
		for ctx.Err() == nil {
			var matches int
			err := b.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM "+cats.TableName("", "replicaSet", false)+
				" WHERE id = ? AND JSON_VALUE(body, '$.attributes.manifest.metadata.resourceVersion') = ?",
				"kubernetes.v2:infrastructure:replicaSet:"+c.Name+":"+a.Namespace+":"+a.ReplicaSet(),
				version).Scan(&matches)
			if err == nil && matches == 1 {
				took = append(took, time.Since(began).Seconds())
				break
			}
			_ = backoff.Sleep(ctx, 10*time.Millisecond)
		}
		_ = backoff.Sleep(ctx, 100*time.Millisecond)
	}
	return took
}
