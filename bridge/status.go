package bridge

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/bridge/internal/session"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// health is what is known of the parts that the bridge depends on.
type health struct {
	// Nil while the database answers.
	database  atomic.Pointer[outage]
	templates atomic.Bool
	// Nil while metrics can be scraped.
	metrics atomic.Pointer[outage]
}

type outage struct {
	since time.Time
	err   error
}

const (
	pingInterval = 5 * time.Second
	pingTimeout  = 3 * time.Second
	// templatesPatience is how long after its start the bridge takes to look for Clouddriver's templates before it
	// calls them missing.
	templatesPatience = 5 * time.Second
)

// watchDatabase keeps the health of the database.
func (b *Bridge) watchDatabase(ctx context.Context) error {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for {
		ping, cancel := context.WithTimeout(ctx, pingTimeout)
		err := b.store.Ping(ping)
		cancel()
		before := b.health.database.Load()
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil && before != nil:
			b.health.database.Store(nil)
			b.log.Info("database is available again", "downtime", time.Since(before.since).Round(time.Second))
		case err != nil && before == nil:
			b.health.database.Store(&outage{since: time.Now(), err: err})
			b.log.Warn("database is unavailable", "database", b.store.Address(), "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// isReady is the bridge's readiness: it stays up whatever happens after the first complete start.
func (b *Bridge) isReady() (ready bool, reason string) {
	switch {
	case b.ready.Load():
		return true, ""
	case !b.trust.HasAuthority():
		return false, "the bridge is waiting for the database"
	}
	return false, "the bridge has not loaded the accounts yet"
}

// sidecarStartLimit is a little more than the plugin waits for its first accounts.
const sidecarStartLimit = 90 * time.Second

// startLimit is how long a start that is not complete keeps the bridge from being ready. A sidecar would keep its
// Clouddriver from working too, with accounts that are not ours; a bridge in a pod of its own has nothing to offer
// before.
func (b *Bridge) startLimit() time.Duration {
	if b.cfg.Plugin.MutualTLS {
		return 0
	}
	return sidecarStartLimit
}

// problems says what is wrong, in sentences for a person.
func (b *Bridge) problems() []string { return append(b.ownProblems(), b.accountProblems()...) }

// ownProblems are those of the bridge and of what it depends on.
func (b *Bridge) ownProblems() (list []string) {
	if o := b.health.database.Load(); o != nil {
		list = append(list, fmt.Sprintf("the database %s has been unavailable for %s: %v", b.store.Address(),
			time.Since(o.since).Round(time.Second), o.err))
	} else if b.trust.HasAuthority() && !b.health.templates.Load() &&
		time.Since(b.started) > templatesPatience {
		list = append(list, "nothing can be cached because Clouddriver has not created its cats_v1 template tables; "+
			"check that Clouddriver has started with sql.cache.enabled")
	}
	if o := b.health.metrics.Load(); o != nil {
		list = append(list, fmt.Sprintf(
			"cannot serve metrics on metrics.address: %v; free the port, or set another address and restart the bridge", o.err))
	}
	if b.configWatcher.Invalid() {
		// Not the error itself: it quotes the file, and Clouddriver's /health shows problems to everybody.
		list = append(list, fmt.Sprintf("the configuration file is invalid; the bridge is using its previous settings and would fail to restart. "+
			`For details, run "fairlead config check --bridge-config %s"`, b.cfg.File))
	}
	if fault := b.trust.KeyFileFault(); fault != nil {
		list = append(list, fault.Text+". To fix this, "+fault.Fix)
	}
	list = append(list, b.trust.Problems()...)
	if problem := b.pluginCallers.Problem(); problem != "" {
		list = append(list, problem)
	}
	if age := b.cache.Oldest(); age > doctor.MaximumBacklog {
		list = append(list, fmt.Sprintf("cache updates have been waiting for the database for %s", age.Round(time.Second)))
	}
	return list
}

// accountProblems say in one sentence that accounts do not work.
func (b *Bridge) accountProblems() (list []string) {
	broken, example := 0, ""
	all, _, _ := b.registry.List()
	for _, a := range all {
		if problem := a.Facts.GetProblem(); problem != "" && a.Connected() {
			if broken++; example == "" {
				example = fmt.Sprintf("%s: %s", a.Declared.GetName(), problem)
			}
		}
	}
	switch {
	case broken == 1:
		list = append(list, "account "+example)
	case broken > 1:
		list = append(list, fmt.Sprintf("%d accounts are degraded, including %s", broken, example))
	}
	return list
}

func (b *Bridge) listSessions() []*adminv1.Session {
	sessions := b.sessions.Sessions()
	list := make([]*adminv1.Session, 0, len(sessions))
	for _, s := range sessions {
		list = append(list, &adminv1.Session{
			Session:       s.Session,
			Agent:         s.Agent.GetName(),
			Instance:      s.Agent.GetInstance(),
			Version:       s.Agent.GetVersion(),
			Capability:    s.Agent.GetCapability(),
			Outdated:      session.Outdated(s.Agent, b.version),
			RemoteAddress: s.Remote,
			Since:         timestamppb.New(s.Since),
			Accounts:      s.Accounts,
		})
	}
	return list
}

func (b *Bridge) pluginStatus() plugin.Status {
	all, connected := b.count()
	return plugin.Status{
		Version:           b.version,
		Agents:            len(b.sessions.Sessions()),
		Accounts:          all,
		AccountsConnected: connected,
		Problems:          append(b.problems(), b.groups.Problems()...),
	}
}

func (b *Bridge) count() (all, connected int) {
	list, _, _ := b.registry.List()
	for _, a := range list {
		if a.Connected() {
			connected++
		}
	}
	return len(list), connected
}

func oneIf(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

// serveMetrics serves /metrics until ctx ends.
func (b *Bridge) serveMetrics(ctx context.Context) error {
	if b.cfg.Metrics.Address == "" {
		<-ctx.Done()
		return nil
	}
	listener := b.listenForMetrics(ctx)
	if listener == nil {
		return nil
	}
	mux := http.NewServeMux()
	mux.Handle("/metrics/agents", promhttp.HandlerFor(b.agentMetrics, promhttp.HandlerOpts{MaxRequestsInFlight: 2}))
	mux.Handle("/metrics", promhttp.HandlerFor(b.metrics, promhttp.HandlerOpts{Registry: b.metrics}))
	return admin.Serve(ctx, listener, mux, b.log)
}

// metricsRetry is how often a port is tried that another process has.
const metricsRetry = 10 * time.Second

// listenForMetrics opens the port, as soon as it can; nil: ctx ended. That it is taken, as by another container of the
// pod, is no reason to lose agents.
func (b *Bridge) listenForMetrics(ctx context.Context) net.Listener {
	ticker := time.NewTicker(metricsRetry)
	defer ticker.Stop()
	for {
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", b.cfg.Metrics.Address)
		if err == nil {
			b.health.metrics.Store(nil)
			return listener
		}
		if b.health.metrics.Load() == nil {
			b.health.metrics.Store(&outage{since: time.Now(), err: err})
			b.log.Error("cannot serve metrics", "metrics.address", b.cfg.Metrics.Address, "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}
