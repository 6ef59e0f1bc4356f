package plugin

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountList is the immutable state of all accounts, in the form that one plugin receives.
type accountList struct {
	// message has all accounts. Its revision depends only on its content, so it is stable across restarts and bridges.
	message *clouddriverv1.WatchAccountsResponse
	entries map[string]*accountEntry
}

// accountEntry is an encoded account. Consecutive lists share the entries of unchanged accounts.
type accountEntry struct {
	source  call.Account
	message *clouddriverv1.Account
	digest  string
}

// isCurrent reports whether encoding the account again would give the same message.
func (e *accountEntry) isCurrent(a call.Account, tentative bool) bool {
	return e.message.GetTentative() == tentative && e.source.IsGroup == a.IsGroup &&
		proto.Equal(e.source.Declaration, a.Declaration) &&
		slices.Equal(e.source.ExtraTableTypes, a.ExtraTableTypes) &&
		slices.EqualFunc(e.source.ClusterInfo.GetCustomResources(), a.ClusterInfo.GetCustomResources(),
			func(x, y *linkv1.CustomResource) bool { return x == y || proto.Equal(x, y) })
}

// buildAccountList returns the current accounts, and encodes only those that differ from the previous list. If an
// account cannot be encoded, it is omitted and the list is marked incomplete, so that the plugin keeps its definition.
func (s *Server) buildAccountList(previous accountList, compact bool) (accountList, error) {
	all, complete := s.opts.Accounts.List()
	message := &clouddriverv1.WatchAccountsResponse{Complete: complete, Capture: s.accountSelection(),
		CustomKindSets: map[string]*clouddriverv1.CustomKindSet{}}
	entries := make(map[string]*accountEntry, len(all))
	var digests strings.Builder
	var lastKinds kindSet
	for _, a := range all {
		name := a.Declaration.GetName()
		tentative := s.opts.BuiltIn == nil || s.opts.BuiltIn.IsTentative(store.ClaimKey{Name: name, IsGroup: a.IsGroup})
		entry := previous.entries[name]
		var kinds *clouddriverv1.CustomKindSet
		if entry != nil && entry.isCurrent(a, tentative) {
			kinds = previous.message.GetCustomKindSets()[entry.message.GetCustomKindSet()]
		} else {
			var err error
			if entry, kinds, err = s.encodeAccount(a, tentative, compact, &lastKinds); err != nil {
				s.opts.Log.Error("failed to send an account to Clouddriver", "account", name, "error", err)
				message.Complete = false
				continue
			}
		}
		if kinds != nil {
			message.CustomKindSets[entry.message.GetCustomKindSet()] = kinds
		}
		entries[name] = entry
		message.Accounts = append(message.Accounts, entry.message)
		digests.WriteString(entry.digest)
	}
	var err error
	message.Revision, err = computeDigest(&clouddriverv1.WatchAccountsResponse{Revision: digests.String(),
		Complete: message.GetComplete(), Capture: message.GetCapture()})
	return accountList{message: message, entries: entries}, err
}

// encodeAccount returns an account's entry, and the set of custom kinds to which the entry refers, if any.
func (s *Server) encodeAccount(a call.Account, tentative, compact bool,
	lastKinds *kindSet) (*accountEntry, *clouddriverv1.CustomKindSet, error) {
	message, err := accountToProto(a, s.opts.Polling != nil, compact)
	if err != nil {
		return nil, nil, err
	}
	message.Tentative = tentative
	var kinds *clouddriverv1.CustomKindSet
	if undeclared := undeclaredResources(a); compact && len(undeclared) > 0 {
		if err := lastKinds.update(undeclared); err != nil {
			return nil, nil, err
		}
		kinds = lastKinds.message
		message.CustomKindSet = lastKinds.id
	}
	digest, err := computeDigest(message)
	return &accountEntry{source: a, message: message, digest: digest}, kinds, err
}

// kindSet is an encoded set of custom kinds. Consecutive accounts usually have the same set.
type kindSet struct {
	resources []*linkv1.CustomResource
	message   *clouddriverv1.CustomKindSet
	id        string
}

// update encodes resources if they differ. It compares pointers, because the registry shares equal resources.
func (k *kindSet) update(resources []*linkv1.CustomResource) error {
	if slices.Equal(k.resources, resources) {
		return nil
	}
	message := &clouddriverv1.CustomKindSet{Namespaced: make(map[string]bool, len(resources))}
	for _, r := range resources {
		message.Namespaced[r.GetKubernetesKind()] = r.GetNamespaced()
	}
	id, err := computeDigest(message)
	if err != nil {
		return err
	}
	*k = kindSet{resources: resources, message: message, id: id}
	return nil
}

// changesSince returns the message that turns the previous list into l. A plugin keeps the accounts that an incomplete
// list omits, so the message is a delta only if both lists are complete.
func (l accountList) changesSince(previous accountList) *clouddriverv1.WatchAccountsResponse {
	if !previous.message.GetComplete() || !l.message.GetComplete() {
		return l.message
	}
	delta := &clouddriverv1.WatchAccountsResponse{Delta: true, Complete: true, Revision: l.message.GetRevision(),
		Capture: l.message.GetCapture(), CustomKindSets: map[string]*clouddriverv1.CustomKindSet{}}
	for _, a := range l.message.GetAccounts() {
		if old := previous.entries[a.GetName()]; old == nil || old.digest != l.entries[a.GetName()].digest {
			delta.Accounts = append(delta.Accounts, a)
		}
	}
	for _, a := range previous.message.GetAccounts() {
		if l.entries[a.GetName()] == nil {
			delta.RemovedAccounts = append(delta.RemovedAccounts, a.GetName())
		}
	}
	for id, kinds := range l.message.GetCustomKindSets() {
		if previous.message.GetCustomKindSets()[id] == nil {
			delta.CustomKindSets[id] = kinds
		}
	}
	return delta
}

// computeDigest hashes the content of a message.
func computeDigest(message proto.Message) (string, error) {
	content, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
	if err != nil {
		return "", fmt.Errorf("cannot encode the accounts: %w", err)
	}
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:16]), nil
}
