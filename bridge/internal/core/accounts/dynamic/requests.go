package dynamic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// These errors are returned for change requests. Their messages are shown to users.
var (
	ErrNotFound = errors.New("dynamic account not found")
	ErrExists   = reasoncode.NameConflict.Wrap(errors.New("the account already exists"))
	// ErrNameInUse means that a group or a built-in account has the name, or that another account's name differs only
	// in case.
	ErrNameInUse = reasoncode.NameConflict.Wrap(errors.New("the name is already in use"))
	// ErrStaticAccount means that an agent configuration already defines an account with the name.
	ErrStaticAccount = reasoncode.NameConflict.Wrap(
		errors.New("the account is already defined in an agent configuration"))
	// ErrNoEligibleAgent means that no agent in the requested zone can serve the account.
	ErrNoEligibleAgent = reasoncode.NoEligibleAgent.Wrap(errors.New("the account was not moved"))
	// ErrDanglingReference means that a new account refers to a stored kubeconfig that does not exist.
	ErrDanglingReference = errors.New(
		"kubeconfigContents: the referenced account does not exist; provide a kubeconfig instead of a reference")
	// ErrNotLoaded means that the bridge has just started or cannot reach its database.
	ErrNotLoaded = errors.New("dynamic accounts have not been loaded yet")
)

// ChangeRequest holds the options of a request to change one account.
type ChangeRequest struct {
	// Actor is the requester, for the audit log. Source is stored with a new account.
	Actor, Source string
	// Origin identifies the Clouddriver definition that the account is synced from. An empty value keeps the current
	// origin.
	Origin string
	// UpdateSource makes Import also store Source for an existing, unchanged account.
	UpdateSource bool
	// Team has the requester's account patterns if the limits of team roles apply.
	Team []string
	// Manager has the requester's account patterns if it is a manager of either role.
	Manager []string
	// Placement is the placement that a new account tries first. It may be empty.
	Placement string
	// DryRun returns the result without applying the change.
	DryRun bool
}

// Add stores a new account. The account starts as TO_MIGRATE if activate is true, and as INACTIVE otherwise.
func (s *Service) Add(ctx context.Context, req ChangeRequest, d Definition, activate bool) (store.DynamicAccount,
	error) {
	if err := s.checkNotDefined(d.Name); err != nil {
		return store.DynamicAccount{}, err
	}
	needsComparison, err := s.decideName(ctx, req, d, nil)
	if err != nil {
		return store.DynamicAccount{}, err
	}
	if d.KeepKubeconfig {
		return store.DynamicAccount{}, fmt.Errorf("account %q: %w", d.Name, ErrDanglingReference)
	}
	row := store.DynamicAccount{
		Name:         d.Name,
		State:        string(Inactive),
		Zone:         d.Zone,
		Source:       req.Source,
		ImportedFrom: req.Origin,
		Labels:       d.Labels,
		Definition:   d.AgentConfigJSON,
	}
	due := noTimer
	if activate {
		row.State, due = string(ToMigrate), 0
	}
	if len(req.Team) > 0 {
		row.Source = teamSourcePrefix + row.Source
	}
	if err := cmp.Or(checkTeamCredentials(req, d),
		s.checkForeignGroups(ctx, req, store.DynamicAccount{}, row, nil)); err != nil {
		return store.DynamicAccount{}, err
	}
	var placement string
	if needsComparison {
		if placement, err = s.checkHandover(ctx, req, &d, row); err != nil {
			return store.DynamicAccount{}, err
		}
	}
	row.Definition = d.AgentConfigJSON
	if activate {
		row.Placement = cmp.Or(placement, req.Placement)
	}
	if req.DryRun {
		return row, nil
	}
	encrypted, err := s.opts.Keyring.Encrypt(store.KubeconfigSecretPrefix+d.Name, d.Kubeconfig)
	if err != nil {
		return row, err
	}
	if row.Version, err = s.opts.Store.CreateDynamicAccount(ctx, row, encrypted, timerMillis(due)); err != nil {
		if errors.Is(err, store.ErrNameExists) {
			return row, fmt.Errorf("account %q: %w", d.Name, ErrExists)
		}
		if errors.Is(err, store.ErrNameConflict) {
			return row, fmt.Errorf(
				"account %q: %w with different capitalization, and Clouddriver's tables are case-insensitive; choose another name", d.Name, ErrNameInUse)
		}
		return row, err
	}
	row, err = s.reloadRow(ctx, d.Name)
	if err == nil {
		s.auditTransition(ctx, req.Actor, "add", store.DynamicAccount{Name: d.Name, State: "(none)"}, row)
	}
	s.triggerReconcile()
	return row, err
}

// checkNotDefined returns an error unless the name is known to have no dynamic account.
func (s *Service) checkNotDefined(name string) error {
	account, err := s.Describe(name)
	if account.Exists {
		return fmt.Errorf("account %q: %w", name, ErrExists)
	}
	return err
}

// CreateOrUpdate creates an account or replaces its definition. A new account is activated if activate is true. An
// existing account keeps its state.
func (s *Service) CreateOrUpdate(ctx context.Context, req ChangeRequest, d Definition,
	activate bool) (row store.DynamicAccount, created bool, err error) {
	if _, ok := s.Get(d.Name); !ok {
		row, err = s.Add(ctx, req, d, activate)
		if !errors.Is(err, ErrExists) {
			return row, true, err
		}
	}
	row, err = s.updateWithRetry(ctx, req, d.Name, s.replaceEvent(), func(row *store.DynamicAccount) ([]byte, error) {
		needsComparison, err := s.decideName(ctx, req, d, row)
		if err != nil {
			return nil, err
		}
		if err := d.inheritFrom(*row); err != nil {
			return nil, err
		}
		if needsComparison {
			if _, err := s.checkHandover(ctx, req, &d, *row); err != nil {
				return nil, err
			}
		}
		return s.applyDefinition(row, req, d)
	})
	return row, false, err
}

// Transition applies a user's Activate, Deactivate or Delete event to an account. A non-empty zone replaces the
// account's zone.
func (s *Service) Transition(ctx context.Context, req ChangeRequest, name string, kind EventKind,
	zone string) (store.DynamicAccount, error) {
	return s.updateWithRetry(ctx, req, name, Event{Kind: kind}, func(row *store.DynamicAccount) ([]byte, error) {
		row.Zone = cmp.Or(zone, row.Zone)
		return nil, nil
	})
}

// maxWriteAttempts limits the attempts to update a row that is being modified concurrently.
const maxWriteAttempts = 10

// replaceEvent returns the event for a new definition or kubeconfig.
func (s *Service) replaceEvent() Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Event{Kind: Replace, Revision: uint64(max(0, s.databaseTime()))}
}

func (s *Service) updateWithRetry(ctx context.Context, req ChangeRequest, name string, e Event,
	edit func(*store.DynamicAccount) (encrypted []byte, err error)) (store.DynamicAccount, error) {
	for range maxWriteAttempts {
		row, err := s.reloadRow(ctx, name)
		if err != nil {
			return row, err
		}
		r, err := Step(accountFromRow(row), e)
		if err != nil {
			return row, err
		}
		next := withAccountState(row, r.Account)
		encrypted, err := edit(&next)
		if err != nil {
			return row, err
		}
		if err := cmp.Or(checkTeamChange(req, row, next), s.checkForeignGroups(ctx, req, row, next, encrypted),
			s.checkZoneChange(row, next)); err != nil {
			return row, err
		}
		if !r.Changed && next.Zone == row.Zone && next.ImportedFrom == row.ImportedFrom || req.DryRun {
			return next, nil
		}
		if next.PreviousRevision != 0 && row.PreviousRevision == 0 {
			if next.EncryptedPreviousRevision, err = s.encryptCurrentRevision(ctx, row); err != nil {
				return row, err
			}
		}
		if !r.Changed {
			r.TimerDelay = s.timeUntilDue(row) // Only metadata changed, so keep the timer running.
		}
		done, err := s.writeRow(ctx, row, next, encrypted, r)
		if err != nil {
			return row, err
		}
		if done {
			s.auditTransition(ctx, req.Actor, e.Kind, row, next)
			s.triggerReconcile()
			return next, nil
		}
	}
	return store.DynamicAccount{}, fmt.Errorf("account %q is being modified concurrently; try again", name)
}

// checkZoneChange returns an error if an active account would move to a zone without an eligible agent. It skips the
// check if no agent is connected at all.
func (s *Service) checkZoneChange(row, next store.DynamicAccount) error {
	agents := s.Agents()
	if next.Zone == row.Zone || State(row.State) != Active || len(agents) == 0 {
		return nil
	}
	if reason := checkPlacement(accountFromRow(next), agents); reason != "" {
		return fmt.Errorf("account %q: zone %q: %s: %w", row.Name, next.Zone, reason, ErrNoEligibleAgent)
	}
	return nil
}

// timeUntilDue returns the time left on a row's timer, or noTimer if the row has no timer.
func (s *Service) timeUntilDue(row store.DynamicAccount) time.Duration {
	if row.DueAt == 0 {
		return noTimer
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, time.Duration(row.DueAt-time.Now().UnixMilli()-s.clockOffsetMillis)*time.Millisecond)
}

// reloadRow reads a row from the database and updates the in-memory copy.
func (s *Service) reloadRow(ctx context.Context, name string) (store.DynamicAccount, error) {
	rows, err := s.opts.Store.DynamicAccounts(ctx, []string{name})
	if err != nil {
		return store.DynamicAccount{}, err
	}
	if len(rows) == 0 {
		return store.DynamicAccount{}, fmt.Errorf("account %q: %w", name, ErrNotFound)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writeSeq++
	s.lastWriteSeq[name] = s.writeSeq
	s.putIfNewer(rows[0])
	s.notifyChanged()
	return rows[0], nil
}

// Get returns the dynamic account with the given name.
func (s *Service) Get(name string) (store.DynamicAccount, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	row, ok := s.rows[name]
	return row, ok
}

// List returns all accounts sorted by name, and reports whether they have been loaded.
func (s *Service) List() ([]store.DynamicAccount, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.Collect(maps.Values(s.rows))
	slices.SortFunc(list, func(a, b store.DynamicAccount) int { return strings.Compare(a.Name, b.Name) })
	return list, s.loaded
}

// Agents returns the agents that are connected to any bridge.
func (s *Service) Agents() []store.Agent { return s.opts.Directory.Agents() }

// WaitUntilStable waits until none of the named accounts is about to change state automatically, or until ctx is done.
func (s *Service) WaitUntilStable(ctx context.Context, names []string) {
	for {
		s.mu.Lock()
		changed, waiting := s.changed, false
		for _, name := range names {
			if row, found := s.rows[name]; found && !isStable(row) {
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

// isStable reports whether an account is not about to change state automatically. An active account is stable once its
// last change is applied or rejected, and it is placed in its zone.
func isStable(row store.DynamicAccount) bool {
	switch State(row.State) {
	case Active:
	case Orphaned: // An orphaned account's agent may still accept a pending change.
		return row.PreviousRevision == 0 || row.Reason != ""
	default:
		return State(row.State).IsStable()
	}
	return (row.PreviousRevision == 0 || row.Reason != "") &&
		(row.Zone == "" || row.Placement == directory.ZonePlacementKey(row.Zone))
}
