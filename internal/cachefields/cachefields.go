package cachefields

import (
	"fmt"
	"sync"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/apigroup"
)

// Mode is the agent's setting kubernetes.cacheFields. The agent's default is Reduced. The zero value acts like Full.
type Mode string

// The valid modes.
const (
	Reduced Mode = "reduced"
	Full    Mode = "full"
)

// ParseMode validates the value of the setting.
func ParseMode(value string) (Mode, error) {
	if m := Mode(value); m == Reduced || m == Full {
		return m, nil
	}
	return "", fmt.Errorf("invalid value %.40q: must be %s or %s", value, Reduced, Full)
}

// Selection holds the fields of one kind.
type Selection struct {
	// Sent selects the fields that leave the cluster. Decoded also selects those that only the agent reads.
	Sent, Decoded *Mask
}

// Select returns the fields of a kind.
func (m Mode) Select(kind schema.GroupKind) Selection {
	all := compiledSelections()
	switch {
	case m != Reduced && kind == (schema.GroupKind{Kind: "Secret"}):
		return all.fullSecret
	case m != Reduced:
		return all.full
	case !apigroup.IsBuiltIn(kind.Group):
		return all.custom
	}
	if s, found := all.byKind[kind.Kind]; found {
		return s
	}
	return all.otherKinds
}

type selections struct {
	full, fullSecret, custom, otherKinds Selection
	byKind                               map[string]Selection
}

var compiledSelections = sync.OnceValue(func() *selections {
	full, secret := allExcept(managedFields), allExcept(managedFields, lastApplied, "data", "stringData")
	all := &selections{
		full:       Selection{Sent: full, Decoded: full},
		fullSecret: Selection{Sent: secret, Decoded: secret},
		custom:     compileCustomKinds(),
		otherKinds: compileKind(""),
		byKind:     map[string]Selection{},
	}
	for _, entry := range Table() {
		for _, kind := range entry.Kinds {
			all.byKind[kind] = compileKind(kind)
		}
	}
	return all
})

func compileKind(kind string) Selection {
	s := Selection{Sent: &Mask{}, Decoded: &Mask{}}
	for _, entry := range Table() {
		if entry.appliesTo(kind) {
			s.Decoded.include(entry.Paths)
			if entry.Reader != AgentOnly {
				s.Sent.include(entry.Paths)
			}
		}
	}
	return s
}
