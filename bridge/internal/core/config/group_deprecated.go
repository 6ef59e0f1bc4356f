package config

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

// Group is an entry of accounts.groups as callers of bridge.LoadConfig see it. It keeps the released names of five
// settings, which take precedence over those in Spec. Code in this repository uses NewGroups and Groups.Specs instead.
type Group struct {
	groupspec.Spec

	MaximumFailures                     int
	SkipAbsent                          bool
	AwaitAbsent, Settle, LastWaveSettle time.Duration
}

// NewGroups returns the value of accounts.groups that has the given groups.
func NewGroups(specs []groupspec.Spec) (list Groups) {
	for _, s := range specs {
		list = append(list, Group{
			Spec: s, MaximumFailures: s.MaxFailures, SkipAbsent: s.SkipDisconnected, AwaitAbsent: s.WaitForDisconnected,
			Settle: s.ReadinessTimeout, LastWaveSettle: s.LastWaveReadinessTimeout,
		})
	}
	return list
}

// Specs returns the configured groups in a new slice.
func (list *Groups) Specs() (specs []groupspec.Spec) {
	for _, g := range *list {
		s := g.Spec
		s.MaxFailures, s.SkipDisconnected, s.WaitForDisconnected = g.MaximumFailures, g.SkipAbsent, g.AwaitAbsent
		s.ReadinessTimeout, s.LastWaveReadinessTimeout = g.Settle, g.LastWaveSettle
		specs = append(specs, s)
	}
	return specs
}
