package migratecmd

import (
	"maps"
	"slices"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// waitForConfirmation waits until Clouddriver uses agents for the migrated accounts, which can be in several waves. It
// returns the accounts that are still unconfirmed at the deadline.
func (d *migrationClient) waitForConfirmation(results []*adminv1.MigrationResult,
	deadline time.Time) (map[string]*adminv1.WaveAccount, error) {
	isMigrated := map[string]bool{}
	for _, r := range results {
		isMigrated[r.GetAccount()] = r.GetDone()
	}
	pending, err := d.findWaveAccounts(nil, func(a *adminv1.WaveAccount) bool {
		status, _ := accountStatus(a)
		return status == statusUsable && isMigrated[a.GetAccount()]
	})
	if err != nil || len(pending) == 0 {
		return nil, err
	}

	d.showProgress("waiting for Clouddriver to use the agents…")
	defer d.showProgress("")
	isUnconfirmed := func(a *adminv1.WaveAccount) bool { return a.GetUnconfirmed() != "" }
	for {
		pending, err = d.findWaveAccounts(slices.Sorted(maps.Keys(pending)), isUnconfirmed)
		if err != nil || len(pending) == 0 || time.Now().After(deadline) {
			return pending, err
		}
		if err := d.waitForTimer(time.After(wavePollInterval)); err != nil {
			return nil, err
		}
	}
}

// findWaveAccounts returns the matching accounts of all waves, by name.
func (d *migrationClient) findWaveAccounts(confirm []string,
	matches func(*adminv1.WaveAccount) bool) (map[string]*adminv1.WaveAccount, error) {
	waves, err := d.listAllWaves(confirm...)
	found := map[string]*adminv1.WaveAccount{}
	for _, wave := range waves {
		for _, a := range wave.GetAccounts() {
			if matches(a) {
				found[a.GetAccount()] = a
			}
		}
	}
	return found, err
}
