package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/wake"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

var errShuttingDown = errors.New("the bridge is shutting down")

// WatchAccounts streams the account list to the plugin. It sends the full list immediately. After each change, it
// sends a delta if the plugin supports that, and otherwise the full list. It sends a message at least every
// KeepAliveInterval.
func (s *Server) WatchAccounts(ctx context.Context, request *connect.Request[clouddriverv1.WatchAccountsRequest],
	stream *connect.ServerStream[clouddriverv1.WatchAccountsResponse]) error {
	defer s.selector.TrackPluginConnection()()
	defer s.silence.trackStream(request.Msg.GetClouddriver())()
	accounts := newAccountList(&s.opts, request.Msg)
	sentComplete := false
	for hasChanged := true; ; {
		// Get the channels before reading the list, so that no change is missed.
		changed, captureChanged := s.opts.Accounts.Changed(), s.selector.AccountSelectionChanged()
		wasUnverified := accounts.isUnverified
		accounts.isUnverified = !s.verifyDatabase(ctx)
		list, err := accounts.nextMessage(hasChanged || wasUnverified, s.accountSelection())
		if err != nil {
			return connect.NewError(connect.CodeInternal, err)
		}
		if err := stream.Send(list); err != nil {
			return err
		}
		if list.GetComplete() && !sentComplete {
			sentComplete = true
			if list.GetRevision() != request.Msg.GetRevision() {
				s.notifyOutdatedPlugin()
			}
		}
		// Changes come in bursts, such as when hundreds of agents connect to a new bridge, so batch them.
		if !s.waitForChange(ctx, debounceDelay, nil, nil) || !s.waitForChange(ctx, KeepAliveInterval, changed,
			captureChanged) {
			return connect.NewError(connect.CodeUnavailable, fmt.Errorf("account stream closed: %w",
				cmp.Or(context.Cause(ctx), errShuttingDown)))
		}
		select {
		case <-changed:
			hasChanged = true
		default:
			hasChanged = false
		}
	}
}

// verifyDatabase reports whether the absence of an account proves anything. The empty list of a bridge with the wrong
// database would make Clouddriver serve moved accounts from their old definitions, and evict all agents' rows.
func (s *Server) verifyDatabase(ctx context.Context) bool {
	if s.opts.UsesRightDatabase == nil || s.hasRightDatabase.Load() {
		return true
	}
	if !s.opts.UsesRightDatabase(ctx) {
		return false
	}
	s.hasRightDatabase.Store(true)
	return true
}

// OutdatedPlugins returns a channel that receives a value after a plugin has connected without the current accounts.
func (s *Server) OutdatedPlugins() <-chan struct{} { return s.outdatedPlugins }

func (s *Server) notifyOutdatedPlugin() {
	wake.Notify(s.outdatedPlugins)
}

// HoldNewAccounts prevents new accounts from being attached until the caller disconnects, so that Clouddriver's cache
// cleanup cannot delete their rows. It sends the full account list from the database once. The list includes removed
// accounts that still have rows.
func (s *Server) HoldNewAccounts(ctx context.Context, _ *connect.Request[clouddriverv1.HoldNewAccountsRequest],
	stream *connect.ServerStream[clouddriverv1.HoldNewAccountsResponse]) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		select {
		case <-s.stopping:
			cancel(errShuttingDown)
		case <-ctx.Done():
		}
	}()
	defer func() { cancel(nil); <-stopped }()
	isVerified := s.verifyDatabase(ctx)
	err := s.opts.Accounts.BlockNewAccounts(ctx, func(deleting []call.Account) error {
		all, complete := s.opts.Accounts.List()
		response := &clouddriverv1.HoldNewAccountsResponse{Complete: complete && isVerified}
		for _, a := range slices.Concat(all, deleting) {
			m := &clouddriverv1.Account{Name: a.Declaration.GetName()}
			m.Types, m.CachingAgents = cacheTypesAndAgents(a)
			m.CachingAgents = append(m.CachingAgents, a.ExtraCachingAgents...)
			response.Accounts = append(response.Accounts, m)
		}
		return stream.Send(response)
	})
	if err != nil {
		return connect.NewError(connect.CodeUnavailable, err)
	}
	return nil
}

// waitForChange waits until d has elapsed or either channel is ready. It returns false if the stream must end.
func (s *Server) waitForChange(ctx context.Context, d time.Duration, wake, other <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-wake:
		return true
	case <-other:
		return true
	case <-ctx.Done():
		return false
	case <-s.stopping:
		return false
	}
}

// accountSelection returns the settings that select which of Clouddriver's own accounts agents serve. It returns nil if
// the settings are not known yet.
func (s *Server) accountSelection() *clouddriverv1.Capture {
	selection := s.selector.AccountSelection()
	if selection != nil && s.opts.BuiltIn != nil {
		selection.Names = append(selection.Names, s.opts.BuiltIn.ReplacingGroups()...)
	}
	return selection
}
