package console

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// patience is how long a page waits for what it can do without.
	patience = 4 * time.Second
	// maximumCards is how many accounts the first page has in full.
	maximumCards = 12
)

// fleet is the first page.
type fleet struct {
	Total, Unwell int
	States        []state
	// Cards are the accounts that need somebody, the worst first.
	Cards    []*adminv1.Account
	Charts   []chart
	Changes  []*adminv1.AuditEntry
	Agents   int
	Old      []*adminv1.Agent
	Versions []version
	Bridges  []*adminv1.Bridge
	// Missing are sections that are not known at the moment, by name, and why.
	Missing map[string]string
}

// Troubled is how many bridges have a problem.
func (f fleet) Troubled() (n int) {
	for _, b := range f.Bridges {
		if len(b.GetProblems()) > 0 {
			n++
		}
	}
	return n
}

// state is the number of accounts with one health value.
type state struct {
	Name, Tone string
	Count      int
}

// share is a state's part of a bar of 1,000 units.
type share struct{ Tone, X, Width string }

func shares(states []state) (list []share) {
	all, x := 0, 0.0
	for _, s := range states {
		all += s.Count
	}
	for _, s := range states {
		// One of 5,000 can be seen, too.
		width := max(1000*float64(s.Count)/float64(all), 4)
		list = append(list, share{s.Tone, unit(x), unit(width)})
		x += width
	}
	return list
}

// version is how many agents are of a version.
type version struct {
	Name   string
	Agents int
}

// look asks the API for several things at once. What fails is noted by its name.
func look(ctx context.Context, parts map[string]func(context.Context) error) (missing map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	missing = map[string]string{}
	var group sync.WaitGroup
	var mu sync.Mutex
	for name, ask := range parts {
		group.Go(func() {
			if err := ask(ctx); err != nil {
				mu.Lock()
				defer mu.Unlock()
				missing[name] = said(err)
			}
		})
	}
	group.Wait()
	return missing
}

func (c *Console) fleet(v *visit) error {
	var f fleet
	var accounts []*adminv1.Account
	f.Missing = look(v.Context(), map[string]func(context.Context) error{
		"accounts": func(ctx context.Context) (err error) {
			accounts, err = c.allAccounts(ctx, false)
			return err
		},
		"bridges": func(ctx context.Context) error {
			r, err := c.api.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
			if err == nil {
				f.Bridges = r.Msg.GetBridges()
			}
			return err
		},
		"agents": func(ctx context.Context) error {
			r, err := c.api.ListAgents(ctx, connect.NewRequest(&adminv1.ListAgentsRequest{}))
			if err == nil {
				f.agents(r.Msg.GetAgents())
			}
			return err
		},
		"activity": func(ctx context.Context) error {
			r, err := c.api.GetActivity(ctx, connect.NewRequest(&adminv1.GetActivityRequest{}))
			if err == nil {
				f.Charts = []chart{freshness(r.Msg.GetMinutes()), throughput(r.Msg.GetMinutes())}
			}
			return err
		},
		"changes": func(ctx context.Context) error {
			r, err := c.api.ListAudit(ctx, connect.NewRequest(&adminv1.ListAuditRequest{Limit: 12, SinceSeconds: 3600}))
			if err == nil {
				f.Changes = r.Msg.GetEntries()
			}
			return err
		},
	})
	f.accounts(accounts)
	return c.show(v, http.StatusOK, "fleet", page{Title: "Fleet", Nav: "fleet", Body: f})
}

func (f *fleet) accounts(all []*adminv1.Account) {
	f.Total = len(all)
	counts := map[accounthealth.Health]int{}
	for _, a := range all {
		health := accounthealth.Of(a)
		counts[health]++
		if health.NeedsAttention() {
			f.Unwell++
			f.Cards = append(f.Cards, a)
		}
	}
	slices.SortStableFunc(f.Cards, compareUnwell)
	f.Cards = f.Cards[:min(len(f.Cards), maximumCards)]
	for _, health := range accounthealth.All() {
		if n := counts[health]; n > 0 {
			f.States = append(f.States, state{string(health), healthTone(health), n})
		}
	}
}

func (f *fleet) agents(all []*adminv1.Agent) {
	f.Agents = len(all)
	versions := map[string]int{}
	for _, a := range all {
		versions[cmp.Or(a.GetVersion(), "unknown")]++
		if a.GetOutdated() != "" {
			f.Old = append(f.Old, a)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		f.Versions = append(f.Versions, version{name, versions[name]})
	}
	slices.SortStableFunc(f.Versions, func(a, b version) int { return b.Agents - a.Agents })
	f.Versions = f.Versions[:min(len(f.Versions), 8)]
}

// compareHealth orders accounts by health, the most severe first.
func compareHealth(a, b *adminv1.Account) int {
	all := accounthealth.All()
	return slices.Index(all, accounthealth.Of(a)) - slices.Index(all, accounthealth.Of(b))
}

// compareUnwell orders accounts by health, then by the most recent change.
func compareUnwell(a, b *adminv1.Account) int {
	return cmp.Or(compareHealth(a, b), b.GetSince().AsTime().Compare(a.GetSince().AsTime()),
		strings.Compare(a.GetName(), b.GetName()))
}
