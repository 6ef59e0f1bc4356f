package cache_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// BenchmarkDigest requests the digests of all accounts in a table concurrently.
func BenchmarkDigest(b *testing.B) {
	const accounts, rows = 200, 100
	fx := newFixture(b, storetest.Start(b).NewDatabase(b), cache.Options{})
	var wg sync.WaitGroup
	for i := range accounts {
		account := fmt.Sprint("account-", i)
		fx.attach(account)
		var changes []*linkv1.Change
		for j := range rows {
			changes = append(changes, putRowChange(account, podKey(fmt.Sprint("pod-", j)), "x"))
		}
		fx.mustWrite(account, 1, changes...)
	}
	b.ResetTimer()
	for range b.N {
		for i := range accounts {
			wg.Go(func() {
				if count, _, err := fx.writer.Digest(b.Context(), fmt.Sprint("account-", i), podGroup,
					cache.VerifyNever); err != nil || count != rows {
					b.Errorf("%d, %v", count, err)
				}
			})
		}
		wg.Wait()
	}
	b.ReportMetric(float64(accounts*b.N)/b.Elapsed().Seconds(), "digests/s")
}
