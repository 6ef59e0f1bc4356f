package cmdutil

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
)

// databaseCheckInterval is how long a request runs before each check of the bridge's database.
const databaseCheckInterval = 500 * time.Millisecond

// WatchDatabase prints a warning on standard error if the bridge's database is unavailable while a request runs. The
// caller must call done when the request has ended. If hasFailed is true, done checks the database once more.
func (o *Options) WatchDatabase(ctx context.Context) (done func(hasFailed bool)) {
	if o.rootCmd == nil { // Without a command, there is no stream for the warning.
		return func(bool) {}
	}
	watchCtx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for range wake.Every(watchCtx, databaseCheckInterval) {
			o.warnIfDatabaseUnavailable(watchCtx)
		}
	})
	return func(hasFailed bool) {
		cancel()
		if watcher.Wait(); hasFailed {
			o.warnIfDatabaseUnavailable(ctx)
		}
	}
}

// warnIfDatabaseUnavailable warns at most once. Its request has no token, because verifying one can need the database.
func (o *Options) warnIfDatabaseUnavailable(ctx context.Context) {
	route, state := o.discoveryState.route.Load(), o.discoveryState
	if _, isPodFound := o.BridgeLocation(); route == nil || route.PodClient != nil && !isPodFound ||
		state.outagePrinted.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var health struct{ DatabaseUnavailable bool }
	err := RequestJSON(ctx, route.ClientWithToken(""), http.MethodGet, route.URL+"/healthz?database", &health)
	if err != nil || !health.DatabaseUnavailable || state.outagePrinted.Swap(true) {
		return
	}
	stderr := o.rootCmd.ErrOrStderr()
	if o.IsTerminal(stderr) {
		fmt.Fprint(stderr, "\r\x1b[K") // Erase the progress message.
	}
	fmt.Fprintln(stderr, `Warning: the bridge is waiting for its database, which is unavailable. `+
		`Most commands need it; run "fairlead doctor" for details.`)
}
