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
	Accounts, Bytes int
	// AccountsOfIdentity and BytesOfIdentity are for what one identity brought.
	AccountsOfIdentity, BytesOfIdentity int
}

// usage is what some accounts take of the limits.
type usage struct{ accounts, bytes int }

func (u usage) add(a *account, sign int) usage {
	return usage{u.accounts + sign, u.bytes + sign*a.bytes}
}

// use counts an account in (1) or out (-1). The lock is held.
func (r *Registry) use(a *account, sign int) {
	r.used = r.used.add(a, sign)
	if u := r.usedBy[a.broughtBy].add(a, sign); u.accounts > 0 {
		r.usedBy[a.broughtBy] = u
	} else {
		delete(r.usedBy, a.broughtBy)
	}
}

// exceeds says which limit keeps an identity from adding an account, or from a declaration of one that has so many more
// bytes; "": none does.
func (r *Registry) exceeds(identity string, isNew bool, more int) (reason string) {
	if more <= 0 && !isNew {
		return ""
	}
	r.mu.Lock()
	all, own := r.used, r.usedBy[identity]
	r.mu.Unlock()
	l := r.o.Limits
	for _, limit := range []struct {
		key             string
		most, then      int
		whose, ofWhat   string
		existingAreFree bool
	}{
		{"accounts.maximumOfIdentity", l.AccountsOfIdentity, own.accounts + 1, identity, "accounts", true},
		{"accounts.maximum", l.Accounts, all.accounts + 1, "this installation", "accounts", true},
		{"accounts.maximumBytesOfIdentity", l.BytesOfIdentity, own.bytes + more, identity,
			"bytes of account declarations", false},
		{"accounts.maximumBytes", l.Bytes, all.bytes + more, "this installation", "bytes of account declarations",
			false},
	} {
		if limit.most == 0 || limit.then <= limit.most || limit.existingAreFree && !isNew {
			continue
		}
		r.limited.WithLabelValues(limit.key).Inc()
		return fmt.Sprintf("limit exceeded: %s would have %d %s, but %s is %d; "+
			`remove unused accounts with "fairlead account remove", or raise %[4]s on every bridge`,
			limit.whose, limit.then, limit.ofWhat, limit.key, limit.most)
	}
	return ""
}

func newLimited(r prometheus.Registerer) *prometheus.CounterVec {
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
const bringer = "@broughtBy"

// encode is a declaration as its row has it.
func encode(d *linkv1.Account, broughtBy string) (string, error) {
	text, err := protojson.Marshal(d)
	if err != nil || broughtBy == "" {
		return string(text), err
	}
	value, err := json.Marshal(broughtBy)
	if err != nil {
		return "", err
	}
	// a declaration has a name at least
	return strings.TrimSuffix(string(text), "}") + `,"` + bringer + `":` + string(value) + "}", nil
}

// broughtBy reads who brought an account; "": it is not known.
func broughtBy(declaration string) string {
	var row map[string]json.RawMessage
	var identity string
	if json.Unmarshal([]byte(declaration), &row) != nil || json.Unmarshal(row[bringer], &identity) != nil {
		return ""
	}
	return identity
}
