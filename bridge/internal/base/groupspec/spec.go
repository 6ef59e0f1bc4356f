// Package groupspec defines a group of accounts for the configuration, the admin API, the CLI and the console.
//
// A group has two forms. Definition is what a user wrote. Its JSON is the "definition" field of the admin API and is
// stored unchanged. Spec is the parsed form with defaults applied. Package config parses both accounts.groups and
// stored definitions into a Spec, so both accept the same values. FileKeys lists the keys that differ.
//
// To add an option, add a field to both types, with its key as the tag. The configuration decoder and the console's
// form handler find it there. Then copy it in Spec.Definition, and add a flag to "fairlead group set" and an input to
// the console's groupSections.
//
// Keys are stored in the database and must never change. This package imports no other package of the bridge.
package groupspec

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/glob"
)

const (
	defaultReadinessTimeout = 3 * time.Minute
	// defaultLastWaveTimeout matches how long Orca waits for a single account. It can be long, because no later wave
	// waits for the last wave.
	defaultLastWaveTimeout  = 30 * time.Minute
	defaultCanarySoakPeriod = time.Minute
)

// Spec describes a group: a Clouddriver account that deploys to many member accounts.
type Spec struct {
	Name string `key:"name"`
	// Accounts and Except are patterns that include and exclude members by name.
	Accounts []string `key:"accounts"`
	Except   []string `key:"except"`
	// Zones has patterns for the zone of a member's agent. If it is empty, any zone matches.
	Zones []string `key:"zones"`
	// Labels has a pattern for the value of each label that a member must have.
	Labels map[string]string `key:"labels"`
	// Waves lists the waves in order. An implicit last wave updates the remaining members.
	Waves []Wave `key:"waves"`
	// MaxConcurrent limits the members that are changed but not yet healthy, in the waves that set no limit. Zero means
	// no limit.
	MaxConcurrent int `key:"maxConcurrent"`
	// MaxFailures is how many members outside the canary may fail without stopping the rollout.
	MaxFailures int `key:"maximumFailures"`
	// SkipDisconnected skips members whose agent is disconnected. Otherwise, such a member blocks the whole change.
	SkipDisconnected bool `key:"skipAbsent"`
	// WaitForDisconnected is how long a change first waits for disconnected agents.
	WaitForDisconnected time.Duration `key:"awaitAbsent"`
	// ReadinessTimeout is how long the workloads of a wave may take to become ready.
	ReadinessTimeout time.Duration `key:"settle"`
	// LastWaveReadinessTimeout is the longer readiness timeout of the last wave. Users cannot set it. It is zero if
	// the user sets ReadinessTimeout, which then applies to all waves.
	LastWaveReadinessTimeout time.Duration
	// CanarySoak is the soak time of the first wave that runs a new pod template, unless that wave sets its own. Users
	// cannot set it.
	CanarySoak time.Duration
	// AutoRollback restores every changed member when a rollout stops.
	AutoRollback bool `key:"autoRollback"`
	// SyncOnConnect syncs a member if it is behind when it joins or reconnects.
	SyncOnConnect bool `key:"syncOnConnect"`

	// Substitute enables placeholders in manifests. Values has the defaults for all members, and Overrides has the
	// values of particular members.
	Substitute bool       `key:"substitute"`
	Values     Values     `key:"values"`
	Overrides  []Override `key:"overrides"`
}

// Fields returns a pointer to each field that a user can set, by key.
func (s *Spec) Fields() map[string]any { return fieldsByTag(s, "key") }

// fieldsByTag returns a pointer to each field of a struct that has the tag, by the name in that tag.
func fieldsByTag(structPointer any, tag string) map[string]any {
	fields := map[string]any{}
	for field, value := range reflect.ValueOf(structPointer).Elem().Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get(tag), ","); name != "" {
			fields[name] = value.Addr().Interface()
		}
	}
	return fields
}

// FileKeys maps each stored key that differs from its flag to the name that files and messages use.
func FileKeys() map[string]string {
	return map[string]string{
		"maximumFailures": "maxFailures",
		"skipAbsent":      "skipDisconnected",
		"awaitAbsent":     "waitForDisconnected",
		"settle":          "readinessTimeout",
	}
}

// Default returns the spec of a group that sets no keys.
func Default() Spec {
	return Spec{
		Waves:                    []Wave{{Accounts: 1}, {Share: 0.1}},
		ReadinessTimeout:         defaultReadinessTimeout,
		LastWaveReadinessTimeout: defaultLastWaveTimeout,
		CanarySoak:               defaultCanarySoakPeriod,
	}
}

// MarkSet records that the user set key, and clears the defaults that apply only while that key is unset. A decoder
// calls MarkSet for each key that it reads.
func (s *Spec) MarkSet(key string) {
	if key == "settle" {
		s.LastWaveReadinessTimeout = 0
	}
}

// Selects reports whether an account is a member of the group. The zone is that of the account's agent.
func (s *Spec) Selects(name, zone string, labels map[string]string) bool {
	if name == s.Name || !glob.MatchAny(s.Accounts, name) || glob.MatchAny(s.Except, name) ||
		len(s.Zones) > 0 && !glob.MatchAny(s.Zones, zone) {
		return false
	}
	return matchLabels(s.Labels, labels)
}

// matchLabels reports whether labels has a matching value for every pattern.
func matchLabels(patterns, labels map[string]string) bool {
	for label, pattern := range patterns {
		if value, found := labels[label]; !found || !glob.Match(pattern, value) {
			return false
		}
	}
	return true
}

// DescribeSelector returns the account, zone and label patterns for use in a message.
func (s *Spec) DescribeSelector() string {
	text := strings.Join(s.Accounts, ", ")
	if len(s.Zones) > 0 {
		text += " in zone " + strings.Join(s.Zones, ", ")
	}
	for _, label := range slices.Sorted(maps.Keys(s.Labels)) {
		text += " with " + label + "=" + s.Labels[label]
	}
	return text
}

// FieldError is a problem with one setting. Field is the setting's path, such as "waves[0].soak".
type FieldError struct{ Field, Description string }

func (e *FieldError) Error() string { return e.Field + ": " + e.Description }

func newFieldError(field, format string, args ...any) *FieldError {
	return &FieldError{field, fmt.Sprintf(format, args...)}
}

// Validate returns the problems of the spec. others lists the other groups, whose names must differ. The syntax of
// account patterns is not checked here, because package config validates all patterns in one place.
func (s *Spec) Validate(others []Spec) (problems []*FieldError) {
	if err := accountname.Validate(s.Name); err != nil {
		problems = append(problems,
			newFieldError("name", "%v; use the account name that pipelines will deploy to", err))
	}
	if slices.ContainsFunc(others, func(other Spec) bool { return accountname.Conflict(other.Name, s.Name) }) {
		problems = append(problems, newFieldError("name", "duplicate group name %q; rename one of the groups", s.Name))
	}
	problems = append(problems, s.validateWaves()...)
	return append(problems, s.validateValues()...)
}
