package fleet

import (
	"context"
	"errors"
	"log/slog"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/agent/internal/execute"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// member is one account.
type member struct {
	account config.Account
	keeper  *credentials.Keeper
	// stop ends the following of its credentials.
	stop context.CancelFunc
	// served is nil until credentials could be read; cluster is its cluster.
	served  *session.Account
	cluster *cluster.Cluster
	// former is what the cluster was before the account's credentials led to another one.
	former []string
	// stale: the cluster is not as the account says now, because its new credentials could not be read yet.
	stale bool
	// problem of the present credentials that only using them showed.
	problem string
	// told is what the bridge's configuration says about the account; nil: nothing yet. level is what it says about its
	// log.
	told  *linkv1.AccountSettings
	level *ownLevel
	log   *slog.Logger
}

// join makes a member. The lock is held.
func (f *Fleet) join(account config.Account) *member {
	spec := credentials.Spec{InCluster: account.ServiceAccount, File: account.KubeconfigFile,
		Secret: account.KubeconfigSecret, Inline: account.Kubeconfig, Context: account.Context,
		Insecure: account.Insecure}
	level := &ownLevel{}
	log := level.of(f.log)
	m := &member{account: account, level: level, log: log}
	m.keeper = credentials.New(account.Name, spec, credentials.Options{
		Policy:  credentials.Policy{ExecPlugins: f.settings.execPlugins, Cloud: f.clouds},
		Secrets: f.reader,
		Refresh: f.settings.refresh,
		Reads:   f.reads,
		Log:     log,
		Troubled: func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.members[account.Name] == m {
				f.trouble(m)
			}
		},
	})
	return m
}

// configure takes what the bridge says about serving an account.
func (f *Fleet) configure(account string, told *linkv1.AccountSettings) {
	f.mu.Lock()
	m := f.members[account]
	if m == nil || proto.Equal(m.told, told) {
		f.mu.Unlock()
		return
	}
	news := m.told != nil || !proto.Equal(told, &linkv1.AccountSettings{})
	m.told = told
	m.level.set(told.GetLogLevel())
	if m.cluster != nil {
		m.cluster.Limit(told)
	}
	f.mu.Unlock()
	if news {
		f.log.Info("applying account settings from the bridge configuration", "account", account,
			"settings", told.String())
	}
}

func (m *member) stopFollowing() {
	if m.stop != nil {
		m.stop()
	}
}

// follow keeps a member's credentials up to date, once run has begun.
func (f *Fleet) follow(m *member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.following == nil || m.stop != nil || f.members[m.account.Name] != m {
		return
	}
	var ctx context.Context
	ctx, m.stop = context.WithCancel(f.following)
	f.watchers.Go(func() { m.keeper.Run(ctx, func(access *credentials.Access) { f.renew(m, access) }) })
}

// renew gives a member other credentials.
func (f *Fleet) renew(m *member, access *credentials.Access) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.members[m.account.Name] != m {
		return
	}
	if m.cluster != nil && !m.stale {
		err := m.cluster.Renew(access)
		if err == nil {
			m.problem = ""
			f.trouble(m)
			m.declare()
			f.poke()
			return
		}
		if !errors.Is(err, cluster.ErrOtherServer) {
			f.complain(m, err)
			return
		}
		f.log.Warn("account's credentials are for a different API server; relisting all resources",
			"account", m.account.Name, "error", err.Error())
	}
	f.rebuild(m, access)
	f.poke()
}

// rebuild gives a member another cluster, which starts anew. The lock is held.
func (f *Fleet) rebuild(m *member, access *credentials.Access) {
	a := m.account
	c, err := cluster.New(a, cluster.Options{
		Log:            m.log,
		Access:         access,
		Refused:        m.keeper.Poke,
		Recognised:     func() { f.recognised(a.Name) },
		Replaced:       func() { f.replaced(a.Name) },
		Shared:         f.shared,
		NoProxy:        f.settings.noProxy,
		RequestTimeout: f.settings.timeout,
		UserAgent:      "fairlead-agent/" + f.version,
	})
	if err != nil {
		f.complain(m, err)
		return
	}
	if was := m.cluster; was != nil {
		if !c.Continues(was) {
			m.former = was.Identity()
		}
		was.Retire()
	}
	c.Limit(m.told)
	m.cluster, m.stale, m.problem = c, false, ""
	f.trouble(m)
	m.served = &session.Account{
		Records: cats.NewInventory(a.Name, cats.Options{OnlySpinnakerManaged: a.OnlySpinnakerManaged,
			AllApplicationRelationships: a.CacheAllApplicationRelationships}),
		Cluster: c,
		Executor: execute.New(c, execute.Options{Log: m.log, Schemas: f.schemas, ServerSide: f.settings.serverSide,
			As: f.settings.as}),
		Log:       m.log,
		Configure: func(told *linkv1.AccountSettings) { f.configure(a.Name, told) },
	}
	m.declare()
}

// declare has the session declare the account as it is now.
func (m *member) declare() {
	next := *m.served
	next.Declared = m.account.Link()
	next.Declared.Cluster, next.Declared.FormerCluster = m.cluster.Identity(), m.former
	m.served = &next
}

// recognised has an account declared anew whose cluster has said who it is.
func (f *Fleet) recognised(account string) {
	f.mu.Lock()
	if m := f.members[account]; m != nil && m.served != nil {
		m.declare()
	}
	f.mu.Unlock()
	f.poke()
}

// replaced starts an account anew whose API server is another cluster's by now.
func (f *Fleet) replaced(account string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.members[account]
	if m == nil || m.cluster == nil {
		return
	}
	if access, _ := m.keeper.Current(); access != nil {
		f.rebuild(m, access)
		f.poke()
	}
}

// complain notes that credentials cannot be used. The lock is held.
func (f *Fleet) complain(m *member, err error) {
	m.problem = err.Error()
	f.trouble(m)
	f.log.Error("cannot use the account's credentials", "account", m.account.Name, "error", m.problem,
		"served_as_before", m.served != nil)
}
