package handover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// The subjects of differences, apart from the names of settings. They are stored, and users pass them to --approve.
const (
	SubjectCluster = "cluster"
	// SubjectAccess is lost access. Gained access has its own subject, so that one approval never covers both.
	SubjectAccess       = "access"
	SubjectGainedAccess = "gained-access"
	SubjectCache        = "cache"
	SubjectDryRun       = "dry-run"
	SubjectUnchecked    = builtin.Unchecked
	// SubjectFreeze is a difference only in a return.
	SubjectFreeze = "freeze"
)

// ValidateSubjects returns an error if no difference can have one of the subjects.
func ValidateSubjects(subjects []string) error {
	known := []string{SubjectCluster, SubjectAccess, SubjectGainedAccess, SubjectCache, SubjectDryRun, SubjectUnchecked,
		SubjectFreeze}
	known = append(known, inherit.Names()...)
	for _, subject := range subjects {
		if !slices.Contains(known, subject) {
			return fmt.Errorf("approve: unknown difference %q; use one of %s", subject, strings.Join(known, ", "))
		}
	}
	return nil
}

// Difference is something that a pipeline could notice after the handover.
type Difference struct {
	Subject, Message, Fix string
	IsApproved            bool
}

// Comparison is the result of comparing the two owners of an account.
type Comparison struct {
	// Agent is the name of the agent that was checked, and Placement is its placement.
	Agent, Placement string
	Differences      []Difference
	// DryRuns counts the dry runs that passed.
	DryRuns, AccessReviews int
	// RBACValues holds the Helm values that resolve the differences in access.
	RBACValues string
	Warnings   []string

	match builtin.Match
}

// NotCompared returns the comparison of an account that could not be compared at all.
func NotCompared(message, fix string) *Comparison {
	c := &Comparison{}
	c.add(SubjectUnchecked, message, fix)
	return c
}

func (c *Comparison) add(subject, message, fix string) {
	d := Difference{Subject: subject, Message: message, Fix: fix}
	if !slices.Contains(c.Differences, d) {
		c.Differences = append(c.Differences, d)
	}
}

func (c *Comparison) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.Warnings, text) {
		c.Warnings = append(c.Warnings, text)
	}
}

func (c *Comparison) has(subject string) bool {
	return slices.ContainsFunc(c.Differences, func(d Difference) bool { return d.Subject == subject })
}

// approve marks the differences that have one of the subjects, and returns c.
func (c *Comparison) approve(subjects []string) *Comparison {
	for i, d := range c.Differences {
		c.Differences[i].IsApproved = slices.Contains(subjects, d.Subject)
	}
	return c
}

// Blockers returns the sorted subjects of the differences that are not approved.
func (c *Comparison) Blockers() []string {
	var subjects []string
	for _, d := range c.Differences {
		if !d.IsApproved {
			subjects = append(subjects, d.Subject)
		}
	}
	slices.Sort(subjects)
	return slices.Compact(subjects)
}

// IsBlocked reports whether a difference is not approved.
func (c *Comparison) IsBlocked() bool { return len(c.Blockers()) > 0 }

// Code returns the reason code of a blocked comparison.
func (c *Comparison) Code() reasoncode.Code {
	if slices.Equal(c.Blockers(), []string{SubjectUnchecked}) {
		return reasoncode.Unverified
	}
	return reasoncode.NotApproved
}

// Problem describes the differences that are not approved, in one line.
func (c *Comparison) Problem() string { return c.describe(false) }

// ApproveFlag returns the flag that approves the remaining differences.
func (c *Comparison) ApproveFlag() string { return "--approve " + strings.Join(c.Blockers(), ",") }

func (c *Comparison) describe(isApproved bool) string {
	var parts []string
	for _, d := range c.Differences {
		if d.IsApproved == isApproved {
			parts = append(parts, d.Subject+": "+d.Message)
		}
	}
	return strings.Join(parts, "; ")
}
