package migration

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
)

func TestRollbackBatches_LimitsAdoptedAccounts(t *testing.T) {
	var list []store.WaveAccount
	rows := map[string]store.DynamicAccount{}
	for n := range 100 {
		name := fmt.Sprint(n)
		list = append(list, store.WaveAccount{Account: name})
		rows[name] = store.DynamicAccount{Name: name, Source: scan.SourceAdoption}
		if n%2 == 1 { // Clouddriver has no account with this name.
			rows[name] = store.DynamicAccount{Name: name, Source: sourceMigration}
		}
	}
	seen := map[int]bool{}
	for _, batch := range splitIntoRollbackBatches(list, rows) {
		adopted := 0
		for _, i := range batch {
			seen[i] = true
			if rows[list[i].Account].Source == scan.SourceAdoption {
				adopted++
			}
		}
		if adopted > 15 || adopted > 0 && adopted < len(batch) {
			t.Errorf("%d adopted accounts in a batch of %d", adopted, len(batch))
		}
	}
	if len(seen) != len(list) {
		t.Errorf("%d of %d accounts", len(seen), len(list))
	}
}
