package diff

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Report is the diff of many clusters. It is stored in the journal as JSON.
type Report struct {
	// AccountCount counts all accounts, including those that were not compared.
	AccountCount int `json:"accounts"`
	// Resources lists the resources that differ, followed by those that are unchanged in all clusters.
	Resources        []Resource `json:"resources,omitempty"`
	OmittedResources int        `json:"omitted,omitempty"`
	// NotCompared lists the accounts that have no results, by reason.
	NotCompared []Variant `json:"notCompared,omitempty"`
	// HasChanges is true if a resource differs in any cluster.
	HasChanges bool `json:"changed,omitempty"`
	// Incomplete is true if the result for any account or resource is unknown.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Resource is the diff of one resource in all clusters.
type Resource struct {
	Ref kube.Ref `json:"ref"`
	// Variants lists the different results, starting with the most common one. Each account is in at most one variant.
	Variants []Variant `json:"variants"`
}

// Variant is a result that one or more clusters share.
type Variant struct {
	Result

	AccountCount int `json:"count"`
	// Accounts has the first names, in alphabetical order.
	Accounts []string `json:"accounts"`
	// Also is true if the clusters have all changes of the resource's first variant. Changes then lists only the
	// additional changes.
	Also bool `json:"also,omitempty"`
}

// Result is the result for one resource in one cluster.
type Result struct {
	Action Action `json:"action"`
	// ReasonCode is set only for an unknown result.
	ReasonCode reasoncode.Code `json:"reasonCode,omitempty"`
	// Note explains an unknown result, a result that does not come from a dry run, or what a comparison ignores.
	Note           string   `json:"note,omitempty"`
	Changes        []Change `json:"changes,omitempty"`
	OmittedChanges int      `json:"omitted,omitempty"`
}

// Action is what happens, or has happened, to a resource.
type Action string

// The actions. They are stored in the journal and shown by the admin API.
const (
	Unchanged Action = "unchanged"
	Created   Action = "created"
	Updated   Action = "updated"
	Recreated Action = "recreated"
	Restarted Action = "restarted"
	Deleted   Action = "deleted"
	// Missing means that a deployed resource does not exist.
	Missing Action = "missing"
	Unknown Action = "unknown"
	// Other stands for the variants that do not fit into a report.
	Other Action = "other"
)

// Change is the change of one field.
type Change struct {
	// Path is the full path, such as "spec.template.spec.containers[app].image". Field is its short form, such as
	// "image".
	Path  string     `json:"path"`
	Field string     `json:"field"`
	Type  ChangeType `json:"type"`
	// Before and After are the values, formatted for display. Both are empty if Hidden is true.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
	Hidden bool   `json:"hidden,omitempty"`
	// ExampleAccount is set if the values differ between the clusters of a variant. Before and After are then the
	// values in that account.
	ExampleAccount string `json:"example,omitempty"`
	// Manager is the field manager that caused drift, if that is known.
	Manager string `json:"manager,omitempty"`
}

// ChangeType is how a field changes.
type ChangeType string

// The types of changes. They are stored in the journal and shown by the admin API.
const (
	FieldChanged   ChangeType = "changed"
	FieldAdded     ChangeType = "added"
	FieldRemoved   ChangeType = "removed"
	FieldReordered ChangeType = "reordered"
)

// IsUnchanged reports whether the resource is unchanged in every cluster that has a result for it.
func (r Resource) IsUnchanged() bool {
	return len(r.Variants) > 0 &&
		!slices.ContainsFunc(r.Variants, func(v Variant) bool { return v.Action != Unchanged })
}
