package plugin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

var errShuttingDown = errors.New("the bridge is shutting down")

// WatchAccounts streams the account list to the plugin. It sends the full list immediately and after each change. It
// sends a message at least every keepAliveInterval.
func (s *Server) WatchAccounts(ctx context.Context, request *connect.Request[clouddriverv1.WatchAccountsRequest],
	stream *connect.ServerStream[clouddriverv1.WatchAccountsResponse]) error {
	defer s.opts.Scanner.TrackPluginConnection()()
	sentRevision, sentComplete := "", false
	var sentCapture *clouddriverv1.Capture
	for accountsUnchanged := false; ; {
		// Get the channels before reading the list, so that no change is missed.
		changed, captureChanged := s.opts.Accounts.Changed(), s.opts.Scanner.AccountSelectionChanged()
		list := &clouddriverv1.WatchAccountsResponse{Unchanged: true}
		// Build the list only if it may have changed, or if the plugin does not support "unchanged" messages. With a
		// thousand clusters, the list takes megabytes.
		if capture := s.accountSelection(); !accountsUnchanged || !request.Msg.GetUnchanged() ||
			!proto.Equal(capture, sentCapture) {
			all, err := s.buildAccountList()
			if err != nil {
				return connect.NewError(connect.CodeInternal, err)
			}
			if current := all.GetRevision(); current != sentRevision || !request.Msg.GetUnchanged() {
				sentRevision, list = current, all
			}
			sentCapture = all.GetCapture()
		}
		if err := stream.Send(list); err != nil {
			return err
		}
		if list.GetComplete() && !sentComplete {
			sentComplete = true
			if sentRevision != request.Msg.GetRevision() {
				s.notifyOutdatedPlugin()
			}
		}
		// Changes come in bursts, such as when hundreds of agents connect to a new bridge, so batch them.
		if !s.waitForChange(ctx, debounceDelay, nil, nil) || !s.waitForChange(ctx, keepAliveInterval, changed,
			captureChanged) {
			return connect.NewError(connect.CodeUnavailable, fmt.Errorf("account stream closed: %w",
				cmp.Or(context.Cause(ctx), errShuttingDown)))
		}
		select {
		case <-changed:
			accountsUnchanged = false
		default:
			accountsUnchanged = true
		}
	}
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
	err := s.opts.Accounts.BlockNewAccounts(ctx, func(deleting []call.Account) error {
		list, err := s.buildAccountList()
		if err != nil {
			return err
		}
		s.appendAccounts(list, deleting)
		return stream.Send(&clouddriverv1.HoldNewAccountsResponse{Complete: list.GetComplete(),
			Accounts: list.GetAccounts()})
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

// buildAccountList returns the account list for the plugin. If an account cannot be encoded, it is omitted and the list
// is marked incomplete, so that the plugin keeps its previous definition.
func (s *Server) buildAccountList() (*clouddriverv1.WatchAccountsResponse, error) {
	all, complete := s.opts.Accounts.List()
	list := &clouddriverv1.WatchAccountsResponse{Complete: complete,
		Accounts: make([]*clouddriverv1.Account, 0, len(all))}
	s.appendAccounts(list, all)
	list.Capture = s.accountSelection()
	var err error
	list.Revision, err = computeRevision(list)
	return list, err
}

// accountSelection returns the settings that select which of Clouddriver's own accounts agents serve. It returns nil if
// the settings are not known yet.
func (s *Server) accountSelection() *clouddriverv1.Capture {
	c, ok := s.opts.Scanner.AccountSelection()
	if !ok {
		return nil
	}
	if s.opts.BuiltIn != nil {
		c.InterceptedAccounts = append(c.InterceptedAccounts, s.opts.BuiltIn.ReplacingGroups()...)
	}
	return &clouddriverv1.Capture{
		Stored:     c.StoredPatterns,
		Configured: c.ConfiguredPatterns,
		Except:     c.ExcludePatterns,
		Names:      c.InterceptedAccounts,
		Referring:  c.ExternalCredentialAccounts,
		Survey:     c.FullReportSeq,
	}
}

func (s *Server) appendAccounts(list *clouddriverv1.WatchAccountsResponse, accounts []call.Account) {
	for _, a := range accounts {
		m, err := accountToProto(a, s.opts.Polling != nil)
		if err != nil {
			s.opts.Log.Error("failed to send an account to Clouddriver", "account", a.Declaration.GetName(), "error", err)
			list.Complete = false
			continue
		}
		m.Tentative = s.opts.BuiltIn == nil ||
			s.opts.BuiltIn.IsTentative(store.ClaimKey{Name: m.GetName(), IsGroup: a.IsGroup})
		list.Accounts = append(list.Accounts, m)
	}
}

// computeRevision hashes the content of the list, so that a revision is stable across restarts and bridges.
func computeRevision(list *clouddriverv1.WatchAccountsResponse) (string, error) {
	content, err := proto.MarshalOptions{Deterministic: true}.Marshal(list)
	if err != nil {
		return "", fmt.Errorf("cannot encode the accounts: %w", err)
	}
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:8]), nil
}
