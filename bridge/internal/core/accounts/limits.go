package accounts

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/encoding/protojson"
)

// This file limits the accounts that agents can declare. The limits are needed because every bridge and every
// Clouddriver holds all declarations in memory, even after the agents disconnect. A limit never removes an existing
// account, but it can reject an update that makes the account's declaration larger.

// Limits bounds the number of accounts and the total size of their declarations. Zero means no limit.
type Limits struct {
	MaxAccounts, MaxBytes int
	// MaxAccountsPerIdentity and MaxBytesPerIdentity apply to each agent identity separately. An account counts toward
	// the identity that first declared it.
	MaxAccountsPerIdentity, MaxBytesPerIdentity int
}

// quotaUsage is the number of accounts in a set and the total size of their declarations. Both count toward Limits.
type quotaUsage struct{ accounts, bytes int }

func (u quotaUsage) add(a *accountEntry, sign int) quotaUsage {
	return quotaUsage{u.accounts + sign, u.bytes + sign*a.declarationBytes}
}

// updateUsage updates the total quota usage and the usage of the account's owner. It adds the account if sign is 1, and
// subtracts it if sign is -1. The caller must hold r.mu.
func (r *Registry) updateUsage(a *accountEntry, sign int) {
	r.totalUsage = r.totalUsage.add(a, sign)
	if u := r.usageByOwner[a.owner].add(a, sign); u.accounts > 0 {
		r.usageByOwner[a.owner] = u
	} else {
		delete(r.usageByOwner, a.owner)
	}
}

// checkLimits returns the reason to reject a new account, or a declaration that grows by addedBytes. It returns "" if
// no limit is exceeded.
func (r *Registry) checkLimits(identity string, isNew bool, addedBytes int) (reason string) {
	if addedBytes <= 0 && !isNew {
		return ""
	}
	r.mu.Lock()
	total, owned := r.totalUsage, r.usageByOwner[identity]
	r.mu.Unlock()
	l := r.opts.Limits
	for _, limit := range []struct {
		key, metricLabel   string
		maxValue, newValue int
		subject, unit      string
		newAccountsOnly    bool
	}{
		{"accounts.maximumPerIdentity", accountsPerIdentityLabel, l.MaxAccountsPerIdentity, owned.accounts + 1,
			identity, "accounts", true},
		{"accounts.maximum", accountsLabel, l.MaxAccounts, total.accounts + 1, "this installation", "accounts", true},
		{"accounts.maximumBytesPerIdentity", bytesPerIdentityLabel, l.MaxBytesPerIdentity, owned.bytes + addedBytes,
			identity, "bytes of account declarations", false},
		{"accounts.maximumBytes", bytesLabel, l.MaxBytes, total.bytes + addedBytes,
			"this installation", "bytes of account declarations", false},
	} {
		if limit.maxValue == 0 || limit.newValue <= limit.maxValue || limit.newAccountsOnly && !isNew {
			continue
		}
		r.overLimitCounter.WithLabelValues(limit.metricLabel).Inc()
		return fmt.Sprintf("limit exceeded: %s would have %d %s, but %s is %d; "+
			`remove unused accounts with "fairlead account remove", or raise %[4]s on every bridge`,
			limit.subject, limit.newValue, limit.unit, limit.key, limit.maxValue)
	}
	return ""
}

// The label values of the metric are released, so they keep the earlier names of renamed settings.
const (
	accountsLabel            = "accounts.maximum"
	bytesLabel               = "accounts.maximumBytes"
	accountsPerIdentityLabel = "accounts.maximumOfIdentity"
	bytesPerIdentityLabel    = "accounts.maximumBytesOfIdentity"
)

func newOverLimitCounter(r prometheus.Registerer) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "accounts_over_limit_total",
		Help:      "Accounts rejected because a limit was exceeded, by the setting that defines the limit.",
	}, []string{"key"})
	for _, key := range []string{accountsLabel, bytesLabel, accountsPerIdentityLabel, bytesPerIdentityLabel} {
		v.WithLabelValues(key)
	}
	if r != nil {
		r.MustRegister(v)
	}
	return v
}

// ownerJSONKey is an extra JSON key in a stored declaration. It holds the identity that first declared the account.
// Older bridges ignore it.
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
