package dynamic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Errors of wishes. Their texts are for people.
var (
	ErrUnknown = errors.New("dynamic account not found")
	ErrExists  = errors.New("the account already exists")
	// ErrTaken: a group has the name, or an account whose name differs only in case.
	ErrTaken = errors.New("the name is already in use")
	// ErrOwn: an agent's own file has an account of that name.
	ErrOwn = errors.New("the account is already defined in an agent configuration")
	// ErrPlace: no agent could serve it in the zone that is wanted.
	ErrPlace = errors.New("the account was not moved")
	// ErrReference: a new account's kubeconfig refers to one that is not there.
	ErrReference = errors.New(
		"kubeconfigContents: the referenced account does not exist; provide a kubeconfig instead of a reference")
	// ErrNotYet: the bridge has just started or cannot reach its database.
	ErrNotYet = errors.New("dynamic accounts have not been loaded yet")
)

// Wish is what somebody wants with one account.
type Wish struct {
	// Who asks, for the audit trail; Source is kept with an account that is new.
	Who, Source string
	// Origin is what the account follows from now on (store.Dynamic); "": as it was.
	Origin string
	// Fresh: Source is kept with an account that is there and unchanged as well; Adopt alone.
	Fresh bool
	// Try: say what would happen, and do nothing.
	Try bool
}

// Add stores an account that is new, as INACTIVE, or to be activated.
func (s *Service) Add(ctx context.Context, w Wish, d Definition, activate bool) (store.Dynamic, error) {
	if err := s.free(d.Name); err != nil {
		return store.Dynamic{}, err
	}
	if reason, err := s.o.Registry.GroupConflict(ctx, d.Name); err != nil {
		return store.Dynamic{}, err
	} else if reason != "" {
		return store.Dynamic{}, fmt.Errorf("%s%.0w", reason, ErrTaken) // Wrap ErrTaken without repeating it.
	}
	if d.Kept {
		return store.Dynamic{}, fmt.Errorf("account %q: %w", d.Name, ErrReference)
	}
	row := store.Dynamic{
		Name:       d.Name,
		State:      string(Inactive),
		Zone:       d.Zone,
		Source:     w.Source,
		Origin:     w.Origin,
		Labels:     d.Labels,
		Definition: d.JSON,
	}
	due := never
	if activate {
		row.State, due = string(ToMigrate), 0
	}
	if w.Try {
		return row, nil
	}
	sealed, err := s.o.Key.Seal(store.SecretPrefix+d.Name, d.Kubeconfig)
	if err != nil {
		return row, err
	}
	if row.Version, err = s.o.Store.AddDynamic(ctx, row, sealed, milliseconds(due)); err != nil {
		if errors.Is(err, store.ErrExists) {
			return row, fmt.Errorf("account %q: %w", d.Name, ErrExists)
		}
		if errors.Is(err, store.ErrTaken) {
			return row, fmt.Errorf(
				"account %q: %w with different capitalization, and Clouddriver's tables are case-insensitive; choose another name", d.Name, ErrTaken)
		}
		return row, err
	}
	row, err = s.fresh(ctx, d.Name)
	if err == nil {
		s.trail(ctx, w.Who, "add", store.Dynamic{Name: d.Name, State: "(none)"}, row)
	}
	s.poke()
	return row, err
}

// free tells whether a new account may have a name.
func (s *Service) free(name string) error {
	s.mu.Lock()
	complete := s.complete
	_, exists := s.rows[name]
	s.mu.Unlock()
	switch known, there := s.o.Registry.Get(name); {
	case !complete:
		return ErrNotYet
	case exists:
		return fmt.Errorf("account %q: %w", name, ErrExists)
	case there && known.Declared.GetDynamic() == 0:
		return fmt.Errorf("account %q: %w (agent %s); remove it from that configuration first, or choose another name", name, ErrOwn,
			known.Agent)
	}
	return nil
}

// Put stores an account, new or with another definition. A new one is activated if that is asked for; one that is there
// keeps its state.
func (s *Service) Put(ctx context.Context, w Wish, d Definition, activate bool) (row store.Dynamic, created bool,
	err error) {
	if _, known := s.Get(d.Name); !known {
		row, err = s.Add(ctx, w, d, activate)
		if !errors.Is(err, ErrExists) {
			return row, true, err
		}
	}
	row, err = s.change(ctx, w, d.Name, s.replace(), func(row *store.Dynamic) ([]byte, error) {
		return s.renew(row, w, d)
	})
	return row, false, err
}

// Wish lets a person's event happen: Activate, Deactivate or Delete. zone, if it is given, is the account's from then
// on.
func (s *Service) Wish(ctx context.Context, w Wish, name string, kind Kind, zone string) (store.Dynamic, error) {
	return s.change(ctx, w, name, Event{Kind: kind}, func(row *store.Dynamic) ([]byte, error) {
		if zone != "" {
			row.Zone = zone
		}
		return nil, nil
	})
}

// tries is how often a wish is tried on a row that others change at the same time.
const tries = 10

// replace is the event of another definition or kubeconfig.
func (s *Service) replace() Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Event{Kind: Replace, Revision: uint64(max(0, s.clock()))}
}

func (s *Service) change(ctx context.Context, w Wish, name string, e Event,
	edit func(*store.Dynamic) (sealed []byte, err error)) (store.Dynamic, error) {
	for range tries {
		row, err := s.fresh(ctx, name)
		if err != nil {
			return row, err
		}
		r, err := Step(account(row), e)
		if err != nil {
			return row, err
		}
		next := merged(row, r.Account)
		sealed, err := edit(&next)
		if err != nil {
			return row, err
		}
		if err := s.movable(row, next); err != nil {
			return row, err
		}
		if !r.Changed && next.Zone == row.Zone && next.Origin == row.Origin || w.Try {
			return next, nil
		}
		if next.Former != 0 && row.Former == 0 {
			if next.FormerSealed, err = s.former(ctx, row); err != nil {
				return row, err
			}
		}
		if !r.Changed {
			r.Due = s.remaining(row) // only what is said of it differs: the time of its state goes on
		}
		done, err := s.write(ctx, row, next, sealed, r)
		if err != nil {
			return row, err
		}
		if done {
			s.trail(ctx, w.Who, e.Kind, row, next)
			s.poke()
			return next, nil
		}
	}
	return store.Dynamic{}, fmt.Errorf("account %q is being modified concurrently; try again", name)
}

// movable says why an account that is served must not get another zone: nobody would serve it. While no agent at all is
// connected, nobody can tell.
func (s *Service) movable(row, next store.Dynamic) error {
	agents := s.Agents()
	if next.Zone == row.Zone || State(row.State) != Active || len(agents) == 0 {
		return nil
	}
	if reason := NoPlace(row.Name, next.Zone, agents); reason != "" {
		return fmt.Errorf("account %q: zone %q: %s: %w", row.Name, next.Zone, reason, ErrPlace)
	}
	return nil
}

// remaining is how long it takes until a row is due, as Result.Due says it.
func (s *Service) remaining(row store.Dynamic) time.Duration {
	if row.Due == 0 {
		return never
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, time.Duration(row.Due-time.Now().UnixMilli()-s.offset)*time.Millisecond)
}

// fresh reads a row from the database.
func (s *Service) fresh(ctx context.Context, name string) (store.Dynamic, error) {
	rows, err := s.o.Store.Dynamics(ctx, []string{name})
	if err != nil {
		return store.Dynamic{}, err
	}
	if len(rows) == 0 {
		return store.Dynamic{}, fmt.Errorf("account %q: %w", name, ErrUnknown)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes++
	s.local[name] = s.writes
	s.put(rows[0])
	s.announce()
	return rows[0], nil
}

// Get returns an account.
func (s *Service) Get(name string) (store.Dynamic, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	row, known := s.rows[name]
	return row, known
}

// List returns all accounts in the order of names; false: they have not been read yet.
func (s *Service) List() ([]store.Dynamic, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.Collect(maps.Values(s.rows))
	slices.SortFunc(list, func(a, b store.Dynamic) int { return strings.Compare(a.Name, b.Name) })
	return list, s.complete
}

// Agents returns the agents that are connected, at any bridge.
func (s *Service) Agents() []store.Agent {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.agents)
}

// Settle waits until nothing more happens by itself to accounts, or ctx ends.
func (s *Service) Settle(ctx context.Context, names []string) {
	for {
		s.mu.Lock()
		changed, waiting := s.changed, false
		for _, name := range names {
			if row, there := s.rows[name]; there && !settled(row) {
				waiting = true
			}
		}
		s.mu.Unlock()
		if !waiting {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// settled tells whether nothing more happens to an account by itself soon. One that is served is settled once its last
// change is in force or refused, and it is where it is wanted.
func settled(row store.Dynamic) bool {
	switch State(row.State) {
	case Active:
	case Orphaned: // its agent may take a change that it has not looked at yet
		return row.Former == 0 || row.Reason != ""
	default:
		return State(row.State).Settled()
	}
	return (row.Former == 0 || row.Reason != "") && (row.Zone == "" || row.Place == directory.ZonePlace(row.Zone))
}
