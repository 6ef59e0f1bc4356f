package diff

import (
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// ToProto converts a report for the admin API. It returns nil for nil.
func (r *Report) ToProto() *adminv1.Diff {
	if r == nil {
		return nil
	}
	m := &adminv1.Diff{
		AccountCount: uint32(r.AccountCount), OmittedResources: uint32(r.OmittedResources), HasChanges: r.HasChanges,
		Incomplete: r.Incomplete, NotCompared: convertAll(r.NotCompared, variantToProto), Summary: r.Summary(),
	}
	for _, resource := range r.Resources {
		m.Resources = append(m.Resources, &adminv1.Diff_Resource{
			Kind: resource.Ref.Kind, Namespace: resource.Ref.Namespace, Name: resource.Ref.Name,
			Variants: convertAll(resource.Variants, variantToProto),
		})
	}
	return m
}

func variantToProto(v Variant) *adminv1.Diff_Variant {
	return &adminv1.Diff_Variant{
		Action: string(v.Action), ReasonCode: string(v.ReasonCode), Note: v.Note, AccountCount: uint32(v.AccountCount),
		Accounts: v.Accounts, Also: v.Also, OmittedChanges: uint32(v.OmittedChanges),
		Changes: convertAll(v.Changes, func(c Change) *adminv1.Diff_Change {
			return &adminv1.Diff_Change{
				Path: c.Path, Field: c.Field, Type: string(c.Type), Before: c.Before, After: c.After, Hidden: c.Hidden,
				ExampleAccount: c.ExampleAccount, Manager: c.Manager,
			}
		}),
	}
}

// FromProto is the inverse of Report.ToProto.
func FromProto(m *adminv1.Diff) *Report {
	r := &Report{
		AccountCount: int(m.GetAccountCount()), OmittedResources: int(m.GetOmittedResources()),
		HasChanges: m.GetHasChanges(), Incomplete: m.GetIncomplete(),
		NotCompared: convertAll(m.GetNotCompared(), variantFromProto),
	}
	for _, resource := range m.GetResources() {
		r.Resources = append(r.Resources, Resource{
			Ref:      kube.RefOf(resource),
			Variants: convertAll(resource.GetVariants(), variantFromProto),
		})
	}
	return r
}

func variantFromProto(m *adminv1.Diff_Variant) Variant {
	changes := convertAll(m.GetChanges(), func(c *adminv1.Diff_Change) Change {
		return Change{
			Path: c.GetPath(), Field: c.GetField(), Type: ChangeType(c.GetType()), Before: c.GetBefore(),
			After: c.GetAfter(), Hidden: c.GetHidden(), ExampleAccount: c.GetExampleAccount(), Manager: c.GetManager(),
		}
	})
	return Variant{
		Result: Result{Action: Action(m.GetAction()), ReasonCode: reasoncode.Parse(m.GetReasonCode()),
			Note: m.GetNote(), Changes: changes, OmittedChanges: int(m.GetOmittedChanges())},
		AccountCount: int(m.GetAccountCount()), Accounts: m.GetAccounts(), Also: m.GetAlso(),
	}
}

func convertAll[From, To any](items []From, convert func(From) To) (converted []To) {
	for _, item := range items {
		converted = append(converted, convert(item))
	}
	return converted
}
