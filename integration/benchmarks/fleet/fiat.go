package fleet

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

// permissionsTTL is slightly longer than the time for which services cache a user's permissions.
const permissionsTTL = 21 * time.Second

// fiatSyncLine matches the first and last log lines of a sync. Its groups are the date, the time, the thread and, in
// the first line, the roles.
var fiatSyncLine = regexp.MustCompile(`(\d{4}-\d\d-\d\d)[T ]([\d:.]{12}).*\[([^\]]+)\] \S*UserRolesSyncer.*` +
	`(?:Attempting to sync the following user roles: (.+)|Synced \d+ non-anonymous)`)

// recordFiatSyncs records the syncs that Fiat has logged since began, including its own periodic ones.
func (b *bench) recordFiatSyncs(began time.Time) error {
	log, err := os.ReadFile(b.env.Fiat.Log)
	if err != nil {
		return err
	}
	lines := fiatSyncLine.FindAllStringSubmatch(string(log), -1)
	if len(lines) == 0 {
		return fmt.Errorf("no sync found in %s, although Fiat syncs at startup", b.env.Fiat.Log)
	}
	var full, partial, busy float64
	started := map[string]time.Time{}
	for _, line := range lines {
		at, err := time.ParseInLocation(time.DateTime, line[1]+" "+line[2], time.Local)
		switch thread, roles := line[3], line[4]; {
		case err != nil:
			return err
		case at.Before(began):
		case roles == "[]" || roles == "null":
			started[thread] = at
			full++
		case roles != "":
			started[thread] = at
			partial++
		case !started[thread].IsZero():
			busy += at.Sub(started[thread]).Seconds()
			delete(started, thread)
		}
	}
	for _, at := range started {
		busy += time.Since(at).Seconds()
	}
	b.record("Fiat, full syncs", full, "syncs")
	b.record("Fiat, syncs of some roles", partial, "syncs")
	b.record("Fiat, time in syncs", busy, "s")
	return nil
}

// awaitApplications waits until the user can read all applications. Fiat grants an application that is not in Front50
// at its next sync, which can be ten minutes away.
func (b *bench) awaitApplications(ctx context.Context) error {
	fiat := b.env.Fiat.REST(testenv.DeveloperUser)
	list := b.applicationsRequest("/authorize/" + testenv.DeveloperUser + "/applications")
	if _, err := list.send(ctx, fiat); err == nil {
		return nil
	}
	if err := b.poll(ctx, setupTimeout, func(ctx context.Context) error {
		if err := fiat.Do(ctx, http.MethodPost, "/roles/sync", []string{}, nil); err != nil {
			return err
		}
		_, err := list.send(ctx, fiat)
		return err
	}); err != nil {
		return err
	}
	return backoff.Sleep(ctx, permissionsTTL)
}
