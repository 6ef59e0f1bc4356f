package accounts

import (
	"encoding/json"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountEntry is an Account with the registry's bookkeeping. LocalSessionIDs and OtherBridges are empty, because the
// directory tracks them. Declaration and Facts are replaced, never modified.
type accountEntry struct {
	Account
	// customResources is the reference of Facts to Registry.resourcePool.
	customResources *sharedList

	owner            string // decision.Owner.Text
	declarationBytes int    // size of the declaration
	revision         uint64 // revision of the database row
	lastWriteSeq     uint64 // value of Registry.writeSeq when this bridge last changed the account

	// agent is the key that Policy.ReplaceAfter has bound the account to.
	agent decision.AgentBinding

	// lostRevision is the revision before a restore reverted the row, or 0. See markRestored.
	lostRevision uint64
	// cachedAt is when the entry was stored in memory. Its row was committed before that.
	cachedAt time.Time
}

// hasSameDeclaration reports whether two entries agree in all that encodeDeclaration stores. other may be nil.
func (a *accountEntry) hasSameDeclaration(other *accountEntry) bool {
	if other == nil {
		return false
	}
	return a.owner == other.owner && a.agent == other.agent && proto.Equal(a.Declaration, other.Declaration)
}

// hasVisibleChange reports whether Clouddriver would see a difference between a and b. It compares the declarations and
// the clusters' custom resources. Other cluster information is not pushed to Clouddriver, which requests the namespaces
// on demand.
func hasVisibleChange(a, b *accountEntry) bool {
	if a == nil || b == nil {
		return a != b
	}
	return a.customResources != b.customResources || !proto.Equal(a.Declaration, b.Declaration)
}

// putEntry adds or replaces an account in memory. The caller must hold r.mu.
func (r *Registry) putEntry(name string, next *accountEntry) {
	previous := r.accounts[name]
	if previous != nil {
		next.ProblemSince = previous.ProblemSince
		if previous.LastSeen.After(next.LastSeen) {
			next.LastSeen = previous.LastSeen
		}
	}
	if !next.ReportsFault(time.Now()) {
		next.ProblemSince = time.Time{}
	} else if next.ProblemSince.IsZero() {
		next.ProblemSince = time.Now()
	}
	if next.cachedAt.IsZero() { // The copy of a stored entry can have concurrent readers.
		r.fieldCache.share(&next.Account)
	}
	next.customResources = r.resourcePool.acquire(next.Facts)
	if previous == nil {
		r.sortedNames = nil
	} else {
		r.resourcePool.release(previous.customResources)
		r.updateUsage(previous, -1)
	}
	r.updateUsage(next, 1)
	r.unconfirmed.Add(name)
	r.changedNames.Add(name)
	next.cachedAt = time.Now()
	r.accounts[name] = next
	r.observations.track(name, next.Facts)
	r.setCacheCustomResources(name, next.Declaration)
	if hasVisibleChange(previous, next) {
		r.notifyAccountChangedLocked(name)
	}
}

// deleteEntry removes an account from memory. The caller must hold r.mu.
func (r *Registry) deleteEntry(name string) {
	if a := r.accounts[name]; a != nil {
		r.sortedNames = nil
		r.resourcePool.release(a.customResources)
		r.updateUsage(a, -1)
		r.unconfirmed.Add(name)
		r.changedNames.Add(name)
		delete(r.accounts, name)
		r.removals++
		r.observations.forget(name)
		r.setCacheCustomResources(name, nil)
		r.notifyAccountChangedLocked(name)
	}
}

// setCacheCustomResources passes the custom resources in an account's declaration to the cache. The caller must hold
// r.mu.
func (r *Registry) setCacheCustomResources(name string, declared *linkv1.Account) {
	if r.opts.Cache == nil {
		return
	}
	var kinds []string
	for _, c := range declared.GetCustomResources() {
		kinds = append(kinds, c.GetKubernetesKind())
	}
	r.opts.Cache.SetCustomResources(name, kinds)
}

// decodeRow converts a database row to an accountEntry.
func decodeRow(row store.Account) (*accountEntry, error) {
	a := &accountEntry{
		Account:  Account{Declaration: &linkv1.Account{}, DeclaringAgent: row.Agent},
		revision: row.Revision,
		owner:    decodeOwner(row.DeclarationJSON),
	}
	// Ignore unknown fields, because a newer bridge may have written the row.
	lenient := protojson.UnmarshalOptions{DiscardUnknown: true}
	if err := lenient.Unmarshal([]byte(row.DeclarationJSON), a.Declaration); err != nil {
		return nil, err
	}
	var err error
	if a.agent, err = decodeAgentBinding(row.DeclarationJSON); err != nil {
		return nil, err
	}
	if row.ClusterInfoJSON != "" && row.ClusterInfoJSON != "{}" {
		a.Facts = &linkv1.Facts{}
		if err := lenient.Unmarshal([]byte(row.ClusterInfoJSON), a.Facts); err != nil {
			return nil, err
		}
	}
	if row.LastSeenAt > 0 {
		a.LastSeen = time.UnixMilli(row.LastSeenAt)
	}
	a.Declaration.Name, a.declarationBytes = row.Name, proto.Size(a.Declaration)
	return a, nil
}

// agentBindingJSONKey is an extra JSON key in a stored declaration.
const agentBindingJSONKey = "@agent"

// decodeAgentBinding returns the binding in a stored declaration.
func decodeAgentBinding(declaration string) (decision.AgentBinding, error) {
	var row struct {
		Binding decision.AgentBinding `json:"@agent"`
	}
	err := json.Unmarshal([]byte(declaration), &row)
	return row.Binding, err
}

// ownerJSONKey is an extra JSON key in a stored declaration. It holds the identity that first declared the account.
const ownerJSONKey = "@broughtBy"

// encodeDeclaration returns the JSON to store for an entry's declaration, owner and agent binding.
func (a *accountEntry) encodeDeclaration() (string, error) {
	text, err := protojson.Marshal(a.Declaration)
	if err != nil {
		return "", err
	}
	extras := map[string]any{}
	if a.owner != "" {
		extras[ownerJSONKey] = a.owner
	}
	if a.agent.Key != "" {
		extras[agentBindingJSONKey] = a.agent
	}
	if len(extras) == 0 {
		return string(text), nil
	}

	extraText, err := json.Marshal(extras)
	if err != nil {
		return "", err
	}
	// Merge the two JSON objects. The comma is valid because a declaration always has a name.
	return strings.TrimSuffix(string(text), "}") + "," + strings.TrimPrefix(string(extraText), "{"), nil
}

// decodeOwner returns the identity that first declared the account, or "" if it was not recorded.
func decodeOwner(declaration string) string {
	var row map[string]json.RawMessage
	var identity string
	if json.Unmarshal([]byte(declaration), &row) != nil || json.Unmarshal(row[ownerJSONKey], &identity) != nil {
		return ""
	}
	return identity
}

// recordWrite stores an entry so that a concurrent poll that has missed its row does not drop it.
func (r *Registry) recordWrite(name string, before, next *accountEntry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeSeq++
	next.lastWriteSeq = r.writeSeq
	r.putWrittenEntry(name, before, next)
}

// putWrittenEntry stores the result of a write that started from the entry before, unless a later revision has arrived
// in the meantime. The caller must hold r.mu.
func (r *Registry) putWrittenEntry(name string, before, next *accountEntry) {
	if current := r.accounts[name]; current == nil || current == before || current.revision <= next.revision {
		r.putEntry(name, next)
	}
}
