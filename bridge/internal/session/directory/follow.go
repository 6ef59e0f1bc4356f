package directory

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/busy"
)

const (
	// lookInterval is how soon a bridge learns what another one changed.
	lookInterval = 2 * time.Second
	// heartbeatInterval is how often a bridge says that it lives: several times within store.BridgeSilence.
	heartbeatInterval = 5 * time.Second
	// attemptTime bounds what is done at once with the database.
	attemptTime = 10 * time.Second
	// burialInterval is how often bridges are looked for that have been silent for burial: another one takes their rows
	// out.
	burialInterval = time.Minute
	burial         = time.Hour
	// rememberSeen is how long it is remembered here when an account was served. The account's own row has it by then,
	// also where a bridge died and was buried.
	rememberSeen = 2 * burial
	// written is how many sessions are written at once: after a restart there are many, and an attempt has its time.
	written = 100
)

// Run keeps this bridge's rows and follows those of others until ctx ends. The tables must be there.
func (d *Directory) Run(ctx context.Context) error {
	if !d.start(ctx) {
		return nil
	}
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error { return d.Follow(running, heartbeatInterval, "bridges", d.heartbeat) })
	group.Go(func() error { return d.Follow(running, lookInterval, "sessions", d.Look) })
	group.Go(func() error { return d.Follow(running, burialInterval, "bridges", d.bury) })
	group.Go(func() error { return d.keep(running) })
	err := group.Wait()
	d.leave(ctx)
	return err
}

// Follow calls f at once and then at intervals, until ctx ends. What fails is counted, and tried again at the next.
// Others follow the same database in this way.
func (d *Directory) Follow(ctx context.Context, interval time.Duration, what string,
	f func(context.Context) error) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	failing := false
	for {
		err := d.attempt(ctx, max(interval, attemptTime), what, f)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !failing {
			d.o.Log.Warn("cannot read the database; continuing with the last known state", "what", what, "error", err)
		}
		if err == nil && failing {
			d.o.Log.Info("database reads have recovered", "what", what)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

func (d *Directory) attempt(ctx context.Context, limit time.Duration, what string,
	f func(context.Context) error) error {
	attempt, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	err := f(attempt)
	d.busy.Since(began)
	if err != nil && ctx.Err() == nil {
		d.failures.WithLabelValues(what).Inc()
	}
	return err
}

// start announces this bridge, before anything else is written: what an earlier process of its name left ends at that
// one's last heartbeat. It tells whether it did.
func (d *Directory) start(ctx context.Context) bool {
	for {
		err := d.attempt(ctx, attemptTime, "bridges", func(ctx context.Context) error {
			return d.o.Store.RegisterBridge(ctx, d.self)
		})
		if err == nil {
			return true
		}
		d.o.Log.Debug("failed to register this bridge; will retry", "error", err)
		select {
		case <-ctx.Done():
			return false
		case <-time.After(lookInterval):
		}
	}
}

func (d *Directory) heartbeat(ctx context.Context) error { return d.o.Store.Heartbeat(ctx, d.self) }

// leave takes this bridge's rows out, so that others need not wait for its silence.
func (d *Directory) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	if err := d.o.Store.UnregisterBridge(ctx, d.o.Bridge); err != nil {
		d.o.Log.Warn("failed to deregister this bridge from the database", "error", err)
	}
}

// bury takes out the rows of bridges that did not live to do it.
func (d *Directory) bury(ctx context.Context) error {
	bridges, err := d.o.Store.Bridges(ctx)
	if err != nil {
		return err
	}
	for _, b := range bridges {
		if b.Name == d.o.Bridge || b.Age < burial.Milliseconds() {
			continue
		}
		if err := d.o.Store.UnregisterBridge(ctx, b.Name); err != nil {
			return err
		}
	}
	return nil
}

// Look reads who is connected at this moment.
func (d *Directory) Look(ctx context.Context) error {
	if err := d.lock(ctx); err != nil {
		return err
	}
	began := time.Now()
	bridges, err := d.o.Store.Bridges(ctx)
	before := d.digest
	if err == nil {
		err = d.read(ctx)
	}
	var closing []func(reason string)
	if err == nil {
		closing = d.take(began, bridges, d.stored, d.digest != before)
	}
	<-d.tables
	for _, closes := range closing {
		closes("disconnect requested by a user")
	}
	return err
}

// read brings what is known of the tables up to date. The digest comes first: what changes after it is read next time.
func (d *Directory) read(ctx context.Context) error {
	digest, err := d.o.Store.ConnectedAgentsDigest(ctx)
	if err != nil || digest == d.digest {
		return err
	}
	stored, err := d.o.Store.ConnectedAgents(ctx)
	if err == nil {
		d.stored, d.digest = stored, digest
	}
	return err
}

// lock waits for its turn at the tables.
func (d *Directory) lock(ctx context.Context) error {
	select {
	case d.tables <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// take replaces what was known by what a look found; changed: the agents are others than at the look before. It returns
// what ends the sessions that a person wants ended.
func (d *Directory) take(began time.Time, bridges []store.Bridge, agents []store.Agent,
	changed bool) (closing []func(string)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if began.Sub(d.looked) > store.BridgeHeartbeatTimeout {
		d.uninterrupted = began
	}
	others := slices.DeleteFunc(bridges, func(b store.Bridge) bool { return b.Name == d.o.Bridge || !b.IsAlive() })
	changed = changed || !slices.EqualFunc(others, d.others, func(a, b store.Bridge) bool {
		return a.Name == b.Name && a.Address == b.Address
	})
	if changed {
		for account := range d.byAccount {
			d.seen[account] = d.looked
		}
		closing = d.replace(others, agents)
	}
	d.others, d.looked = others, began
	maps.DeleteFunc(d.seen, func(_ string, at time.Time) bool { return began.Sub(at) > rememberSeen })
	if d.agreed == d.generation {
		return closing
	}
	if put, ended := d.differences(); len(put)+len(ended) > 0 {
		wake.Up(d.differs)
	} else {
		d.agreed = d.generation
	}
	return closing
}

// replace sorts agents by where they are: here, or at bridges that live. The lock is held.
func (d *Directory) replace(others []store.Bridge, agents []store.Agent) (closing []func(string)) {
	addresses := make(map[string]string, len(others))
	for _, b := range others {
		addresses[b.Name] = b.Address
	}
	d.rows = map[string]row{}
	d.generation++
	d.agents, d.elsewhere, d.byAccount = nil, nil, map[string][]*store.Agent{}
	for _, a := range agents {
		address, lives := addresses[a.Bridge]
		switch {
		case a.Bridge == d.o.Bridge:
			d.rows[a.Session] = row{a.Listed, set(a.Accounts)}
			if s := d.here[a.Session]; s != nil && a.Closing {
				closing = append(closing, s.close)
			}
		case lives:
			a.Address = address
			d.elsewhere = append(d.elsewhere, a)
		}
	}
	for i := range d.elsewhere {
		for _, account := range d.elsewhere[i].Accounts {
			d.byAccount[account] = append(d.byAccount[account], &d.elsewhere[i])
		}
	}
	return closing
}

func set(list []string) map[string]bool {
	m := make(map[string]bool, len(list))
	for _, s := range list {
		m[s] = true
	}
	return m
}

// keep writes this bridge's rows whenever they differ from its sessions. What fails differs at the next look, too.
func (d *Directory) keep(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.differs:
		}
		if err := d.attempt(ctx, attemptTime, "sessions", d.write); err != nil && ctx.Err() == nil {
			d.o.Log.Debug("failed to store sessions", "error", err)
		}
	}
}

// ending is a session that is over, or accounts that it serves no more.
type ending struct {
	session  string
	accounts []string
	over     bool
}

// differences lists what the tables lack of this bridge's sessions, and what they have too much. The lock is held.
func (d *Directory) differences() (put []store.Agent, ended []ending) {
	for id, s := range d.here {
		is := d.rows[id]
		missing, extra := without(s.accounts, is.accounts), without(is.accounts, s.accounts)
		if !is.listed || len(missing) > 0 {
			a := s.agent
			a.Accounts = missing
			put = append(put, a)
		}
		if len(extra) > 0 {
			ended = append(ended, ending{session: id, accounts: extra})
		}
	}
	for id, is := range d.rows {
		if d.here[id] == nil {
			ended = append(ended, ending{id, slices.Collect(maps.Keys(is.accounts)), true})
		}
	}
	return put, ended
}

// without lists the names in a that b lacks.
func without(a, b map[string]bool) (names []string) {
	for name := range a {
		if !b[name] {
			names = append(names, name)
		}
	}
	return names
}

// write makes this bridge's rows what its sessions are.
func (d *Directory) write(ctx context.Context) error {
	if err := d.lock(ctx); err != nil {
		return err
	}
	defer func() { <-d.tables }()
	d.digest = "" // the tables are others now, and may be set back to what they were
	d.mu.Lock()
	put, ended := d.differences()
	d.mu.Unlock()
	for part := range slices.Chunk(put, written) {
		if err := d.o.Store.PutAgents(ctx, part); err != nil {
			return err
		}
		d.mu.Lock()
		for _, a := range part {
			has := row{true, set(a.Accounts)}
			maps.Copy(has.accounts, d.rows[a.Session].accounts)
			d.rows[a.Session] = has
		}
		d.mu.Unlock()
	}
	var over []string
	for _, e := range ended {
		if err := d.o.Store.DeleteSessionAccounts(ctx, e.session, e.accounts); err != nil {
			return err
		}
		if e.over {
			over = append(over, e.session)
		}
		d.mu.Lock()
		for _, account := range e.accounts {
			delete(d.rows[e.session].accounts, account)
		}
		d.mu.Unlock()
	}
	if err := d.o.Store.DeleteAgents(ctx, over); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range over {
		delete(d.rows, id)
	}
	return nil
}

func newBusy(r prometheus.Registerer) busy.Loop {
	l := busy.New("fairlead_bridge", "directory")
	if r != nil {
		r.MustRegister(l)
	}
	return l
}

// newFailures counts what could not be read of the database or written to it, and is tried again.
func newFailures(r prometheus.Registerer) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "directory_errors_total",
		Help:      "Failed database polls for accounts, sessions and bridges.",
	}, []string{"what"})
	for _, what := range []string{"accounts", "applications", "removals", "grace", "bridges", "sessions"} {
		v.WithLabelValues(what)
	}
	if r != nil {
		r.MustRegister(v)
	}
	return v
}
