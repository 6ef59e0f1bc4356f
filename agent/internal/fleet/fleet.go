package fleet

import (
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/agent/internal/execute"
	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Fleet is the accounts that the agent serves. It follows the configuration, and for each account its credentials, and
// tells the session.
//
// An account is served from the first time that its credentials could be read. What changes in it afterwards touches it
// alone, and no more of it than needed: what it declares is declared anew; other credentials for the same API server
// take over from request to request; anything else starts its watches again. What is wrong with a change leaves the
// account as it was.
type Fleet struct {
	log     *slog.Logger
	version string
	shared  *cluster.Shared
	reads   *prometheus.CounterVec
	schemas *execute.Schemas
	clouds  *cloud.Cloud
	// changed: the session is to be told.
	changed chan struct{}
	// watchers follow credentials, one for each account.
	watchers sync.WaitGroup

	mu       sync.Mutex
	settings settings
	// reader reads secrets from where vault says; stopReader ends what keeps its tokens alive.
	reader     *secrets.Reader
	vault      *secrets.Vault
	stopReader context.CancelFunc
	members    map[string]*member
	// refused are accounts that the configuration names and that cannot be served as it says.
	refused map[string]string
	// configured is what the files say; assigned are the accounts that bridges gave to the agent, wanted the latest
	// revisions of them, be they served yet or not.
	configured *config.Config
	assigned   map[string]config.Account
	wanted     map[string]uint64
	// applying: one change at a time.
	applying sync.Mutex
	// probing bounds how many API servers of assigned accounts are asked at a time.
	probing chan struct{}
	// removed were taken out of the configuration, and the session was not told yet.
	removed []string
	// following is what credentials are followed until; nil before and after Run.
	following context.Context
	// session is the argument of Run. It is set whenever following is.
	session Session
}

// Session is the connection to the bridge that a Fleet reports to.
type Session interface {
	// SetAccounts replaces the served accounts. The removed accounts are also deleted from Clouddriver.
	SetAccounts(served []session.Account, removed []string) error
	// RefuseAssigned reports why a dynamic account cannot be served.
	RefuseAssigned(*linkv1.Assigned)
}

// Options configure a Fleet.
type Options struct {
	Log *slog.Logger
	// Version is the agent version, which is sent to API servers in the user agent.
	Version string
	// Shared is the state that the clusters of all accounts share.
	Shared *cluster.Shared
}

// New returns a fleet with the accounts of cfg. It reads local credentials and makes no network requests.
func New(cfg *config.Config, o Options) *Fleet {
	f := &Fleet{
		log:      o.Log,
		clouds:   cloud.New(nil),
		version:  o.Version,
		shared:   o.Shared,
		reads:    credentials.NewReads(),
		schemas:  execute.NewSchemas(),
		changed:  make(chan struct{}, 1),
		settings: settingsOf(cfg),
		members:  map[string]*member{},
		probing:  make(chan struct{}, probesAtOnce),
	}
	f.apply(context.Background(), cfg)
	return f
}

// settings are what all accounts share.
type settings struct {
	noProxy     bool
	timeout     time.Duration
	serverSide  config.ServerSideApply
	as          config.Impersonation
	execPlugins []string
	refresh     time.Duration
}

func settingsOf(cfg *config.Config) settings {
	return settings{noProxy: cfg.Kubernetes.NoProxy, timeout: cfg.Timeout, serverSide: cfg.Kubernetes.ServerSideApply,
		as: cfg.Kubernetes.Impersonate, execPlugins: cfg.Kubernetes.ExecPlugins, refresh: cfg.Secrets.Refresh}
}

// apply takes another configuration. Credentials that are at hand (files, the pod's own) are read at once.
func (f *Fleet) apply(ctx context.Context, cfg *config.Config) {
	f.applying.Lock()
	defer f.applying.Unlock()
	f.arrange(ctx, cfg)
}

// reapply takes the configuration in force again, because the assigned accounts changed. It is read once nobody else
// can put another one in force.
func (f *Fleet) reapply(ctx context.Context) {
	f.applying.Lock()
	defer f.applying.Unlock()
	f.mu.Lock()
	cfg := f.configured
	f.mu.Unlock()
	f.arrange(ctx, cfg)
}

// arrange makes the members those of a configuration. applying is held.
func (f *Fleet) arrange(ctx context.Context, cfg *config.Config) {
	f.mu.Lock()
	fresh := f.update(cfg)
	f.mu.Unlock()
	for _, m := range fresh {
		if m.account.KubeconfigSecret == nil {
			if access, other := m.keeper.Look(ctx); other {
				f.renew(m, access)
			}
		}
		f.follow(m)
	}
	f.poke()
}

// update decides what becomes of each account, and returns the members whose credentials are still to be read. The lock
// is held.
func (f *Fleet) update(cfg *config.Config) (fresh []*member) {
	f.configured = cfg
	settings := settingsOf(cfg)
	all := !reflect.DeepEqual(f.settings, settings)
	f.settings = settings
	moved := f.readFrom(cfg.Secrets.Vault)
	next := make(map[string]*member, len(cfg.Accounts)+len(f.assigned))
	for _, account := range f.accounts(cfg) {
		m := f.members[account.Name]
		if m == nil || all || !sameSource(m.account, account) || moved && account.KubeconfigSecret != nil {
			m = f.replace(m, account)
			fresh = append(fresh, m)
		} else {
			f.change(m, account)
		}
		if m.served != nil {
			m.declare()
		}
		next[account.Name] = m
	}
	f.refuse(cfg, next)
	for name, m := range f.members {
		if next[name] == nil {
			f.remove(m)
		}
	}
	f.members = next
	for _, m := range next {
		f.trouble(m)
	}
	return fresh
}

// replace makes a member whose credentials are read in another way than before; was is nil for a new account. Until
// they are read, the account is served as it was. The lock is held.
func (f *Fleet) replace(was *member, account config.Account) *member {
	m := f.join(account)
	if was != nil {
		was.stopFollowing()
		m.served, m.cluster, m.former, m.told = was.served, was.cluster, was.former, was.told
		m.stale = was.cluster != nil
		m.level.set(m.told.GetLogLevel())
	}
	return m
}

// change gives a member its account as it is now. Its watches begin again only if they are others. The lock is held.
func (f *Fleet) change(m *member, account config.Account) {
	same := sameWatch(m.account, account)
	m.account = account
	if same {
		return
	}
	if access, _ := m.keeper.Current(); access != nil {
		f.rebuild(m, access)
	}
}

// remove ends a member. The lock is held.
func (f *Fleet) remove(m *member) {
	m.stopFollowing()
	if m.cluster != nil {
		m.cluster.Retire()
	}
	if m.account.Revision != 0 {
		return // whether it leaves Clouddriver is the bridge's to say
	}
	f.removed = append(f.removed, m.account.Name)
	f.log.Info("account removed from the configuration", "account", m.account.Name)
}

func (f *Fleet) poke() {
	wake.Up(f.changed)
}

// gather is how long changes are collected before the session is told: two thousand accounts that read their
// credentials at one moment are declared a few times, not two thousand times.
const gather = 100 * time.Millisecond

// Run follows credentials and tells the session what is served, until ctx ends.
func (f *Fleet) Run(ctx context.Context, s Session) error {
	f.applying.Lock() // a change reads the credentials of new members itself, and follows them then
	f.mu.Lock()
	f.following, f.session = ctx, s
	f.keepReader()
	members := slices.Collect(maps.Values(f.members))
	f.mu.Unlock()
	for _, m := range members {
		f.follow(m)
	}
	f.applying.Unlock()
	defer func() {
		f.mu.Lock()
		f.following = nil
		if f.stopReader != nil {
			f.stopReader()
		}
		f.mu.Unlock()
		f.watchers.Wait()
	}()
	var told []session.Account
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-f.changed:
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(gather):
		}
		served, removed := f.present()
		if len(removed) == 0 && sameServed(told, served) {
			continue
		}
		if err := s.SetAccounts(served, removed); err != nil {
			return err
		}
		told = served
	}
}

// sameServed tells whether the session would see no difference: a configuration is read again as long as something in
// it is refused.
func sameServed(a, b []session.Account) bool {
	return slices.EqualFunc(a, b, func(x, y session.Account) bool {
		return x.Records == y.Records && x.Executor == y.Executor && proto.Equal(x.Declared, y.Declared)
	})
}

// present returns what the session is to serve, and what left since it was asked last.
func (f *Fleet) present() ([]session.Account, []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	removed := f.removed
	f.removed = nil
	return f.serving(), removed
}

// Served returns the accounts that can be served now, sorted by name.
func (f *Fleet) Served() []session.Account {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.serving()
}

// serving lists what is served, in the order of names. The lock is held.
func (f *Fleet) serving() []session.Account {
	var list []session.Account
	for _, name := range slices.Sorted(maps.Keys(f.members)) {
		if m := f.members[name]; m.served != nil {
			list = append(list, *m.served)
		}
	}
	return list
}
