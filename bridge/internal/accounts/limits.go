package accounts

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/encoding/protojson"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file limits what agents bring into the list of accounts. Every bridge and Clouddriver hold all of it in memory,
// and it stays when the agents have gone. An account that is there stays; only a larger declaration of it may be
// refused.

// Limits are how many accounts there may be, and how many bytes their declarations may have together. 0: no limit.
type Limits struct {
	MaxAccounts, MaxBytes int
	// AccountsOfIdentity and BytesOfIdentity are for what one identity brought.
	MaxAccountsPerIdentity, MaxBytesPerIdentity int
}

// usage is what some accounts take of the limits.
type usage struct{ accounts, bytes int }

func (u usage) add(a *accountEntry, sign int) usage {
	return usage{u.accounts + sign, u.bytes + sign*a.bytes}
}

// use counts an account in (1) or out (-1). The lock is held.
func (r *Registry) updateUsage(a *accountEntry, sign int) {
	r.totalUsage = r.totalUsage.add(a, sign)
	if u := r.usageByOwner[a.owner].add(a, sign); u.accounts > 0 {
		r.usageByOwner[a.owner] = u
	} else {
		delete(r.usageByOwner, a.owner)
	}
}

// exceeds says which limit keeps an identity from adding an account, or from a declaration of one that has so many more
// bytes; "": none does.
func (r *Registry) checkLimits(identity string, isNew bool, addedBytes int) (reason string) {
	if addedBytes <= 0 && !isNew {
		return ""
	}
	r.mu.Lock()
	total, owned := r.totalUsage, r.usageByOwner[identity]
	r.mu.Unlock()
	l := r.opts.Limits
	for _, limit := range []struct {
		key                string
		maxValue, newValue int
		subject, unit      string
		newAccountsOnly    bool
	}{
		{"accounts.maximumOfIdentity", l.MaxAccountsPerIdentity, owned.accounts + 1, identity, "accounts", true},
		{"accounts.maximum", l.MaxAccounts, total.accounts + 1, "this installation", "accounts", true},
		{"accounts.maximumBytesOfIdentity", l.MaxBytesPerIdentity, owned.bytes + addedBytes, identity,
			"bytes of account declarations", false},
		{"accounts.maximumBytes", l.MaxBytes, total.bytes + addedBytes, "this installation", "bytes of account declarations",
			false},
	} {
		if limit.maxValue == 0 || limit.newValue <= limit.maxValue || limit.newAccountsOnly && !isNew {
			continue
		}
		r.overLimit.WithLabelValues(limit.key).Inc()
		return fmt.Sprintf("limit exceeded: %s would have %d %s, but %s is %d; "+
			`remove unused accounts with "fairlead account remove", or raise %[4]s on every bridge`,
			limit.subject, limit.newValue, limit.unit, limit.key, limit.maxValue)
	}
	return ""
}

func newOverLimitCounter(r prometheus.Registerer) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "accounts_over_limit_total",
		Help:      "Accounts rejected because a limit was exceeded, by the setting that defines the limit.",
	}, []string{"key"})
	for _, key := range []string{"accounts.maximum", "accounts.maximumBytes", "accounts.maximumOfIdentity",
		"accounts.maximumBytesOfIdentity"} {
		v.WithLabelValues(key)
	}
	if r != nil {
		r.MustRegister(v)
	}
	return v
}

// bringer is the member beside those of the declaration in its row that says which identity brought the account.
// Bridges that do not know it pass over it.
const ownerKey = "@broughtBy"

// encode is a declaration as its row has it.
func encodeDeclaration(d *linkv1.Account, owner string) (string, error) {
	text, err := protojson.Marshal(d)
	if err != nil || owner == "" {
		return string(text), err
	}
	value, err := json.Marshal(owner)
	if err != nil {
		return "", err
	}
	// a declaration has a name at least
	return strings.TrimSuffix(string(text), "}") + `,"` + ownerKey + `":` + string(value) + "}", nil
}

// broughtBy reads who brought an account; "": it is not known.
func decodeOwner(declaration string) string {
	var row map[string]json.RawMessage
	var identity string
	if json.Unmarshal([]byte(declaration), &row) != nil || json.Unmarshal(row[ownerKey], &identity) != nil {
		return ""
	}
	return identity
}
