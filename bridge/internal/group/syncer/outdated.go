package syncer

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides whether a change that no sync repeats, such as a patch or a delete, leaves a member out of sync.
// After a patch through the group, all members differ from the stored manifest in the same way, and none needs a sync.

// unrepeatableChanges describes such changes in one member.
type unrepeatableChanges struct {
	outOfSync []OutOfSyncObject
	// absentKeys lists the objects whose patch or delete the member missed, and that it no longer has.
	absentKeys []string
	// shared lists the outdated objects that are the same in all members of the group.
	shared []*compare.DeployedObject
}

// checkUnrepeatable returns a result for each account.
func (p *planner) checkUnrepeatable(ctx context.Context, accounts []string) ([]unrepeatableChanges, error) {
	results := make([]unrepeatableChanges, len(accounts))
	if p.claim == nil && len(p.outdated) > 0 {
		if err := p.checkOutdated(ctx, accounts, results); err != nil {
			return nil, err
		}
	}
	return results, p.Comparer.CheckEach(ctx, p.spec, accounts, func(i int) (objects []*compare.DeployedObject) {
		for _, key := range slices.Sorted(maps.Keys(p.gaps[accounts[i]])) {
			if kind := p.gaps[accounts[i]][key].Kind; kind == delivery.MissedPatch || kind == delivery.MissedDelete {
				objects = append(objects, compare.NewDeletedObject(key))
			}
		}
		return objects
	}, func(i int, d compare.Difference) {
		switch r, key := &results[i], d.Object.Key; {
		case d.Action == diff.Unchanged:
			r.absentKeys = append(r.absentKeys, key)
		case p.gaps[accounts[i]][key].Kind == delivery.MissedDelete:
			r.outOfSync = append(r.outOfSync, OutOfSyncObject{Key: key, Differs: d.Action == diff.Updated,
				ProblemCode: reasoncode.NotDeleted,
				Problem:     "missed its deletion; " + missedDeleteAdvice + "sync again"})
		}
	})
}

const missedDeleteAdvice = "repeat the Delete stage, or delete the resource in the cluster and "

// checkOutdated adds the first outdated object that an account is not known to share with the others to its result.
func (p *planner) checkOutdated(ctx context.Context, accounts []string, results []unrepeatableChanges) error {
	var patched []*compare.DeployedObject
	for _, o := range p.outdated {
		if o.MayBeCurrent {
			patched = append(patched, &compare.DeployedObject{Object: o.Object})
		}
	}
	// variants has an entry for each object that an account has and is not known to lack a change of.
	variants := make([]map[string]variant, len(accounts))
	for i := range variants {
		variants[i] = map[string]variant{}
	}
	err := p.Comparer.CheckEach(ctx, p.spec, accounts, func(int) []*compare.DeployedObject { return patched },
		func(i int, d compare.Difference) {
			gap, hasGap := p.gaps[accounts[i]][d.Object.Key]
			if (d.Action == diff.Unchanged || d.Action == diff.Updated) && (!hasGap || gap.Kind == delivery.Unknown) {
				variants[i][d.Object.Key] = newVariant(d.Changes, p.valueReplacer(ctx, accounts[i]))
			}
		})
	for _, o := range p.outdated {
		literals, templates, count := map[digest]bool{}, map[digest]bool{}, 0
		for i := range accounts {
			if v, found := variants[i][o.Key]; found {
				literals[v.literal], templates[v.template], count = true, true, count+1
			}
		}
		for i := range accounts {
			switch _, found := variants[i][o.Key]; {
			case !found || len(literals) > 1 && len(templates) > 1:
				if len(results[i].outOfSync) == 0 {
					results[i].outOfSync = []OutOfSyncObject{{Key: o.Key, ProblemCode: reasoncode.Outdated,
						Problem: "skipped: its stored state is outdated"}}
				}
			case count == len(p.members):
				results[i].shared = append(results[i].shared, o)
			}
		}
	}
	return err
}

type digest = [sha256.Size]byte

// variant identifies the drift of an object. A patch with placeholders leaves the same template in every member.
type variant struct{ literal, template digest }

func newVariant(changes []diff.Change, values *strings.Replacer) variant {
	var literal, template []byte
	for _, c := range changes {
		literal = fmt.Appendf(literal, "%q %s %q\n", c.Path, c.Type, c.After)
		template = fmt.Appendf(template, "%q %s %q\n", c.Path, c.Type, values.Replace(c.After))
	}
	return variant{literal: sha256.Sum256(literal), template: sha256.Sum256(template)}
}

// valueReplacer replaces each text that a placeholder can have in a member with the same marker.
func (p *planner) valueReplacer(ctx context.Context, name string) *strings.Replacer {
	if !p.spec.Substitute {
		return strings.NewReplacer()
	}
	account, _ := p.Directory.Accounts.Find(ctx, name)
	texts := slices.AppendSeq([]string{name}, maps.Values(account.Labels))
	for _, value := range p.spec.ValuesFor(name, account.Labels) {
		texts = append(texts, value.Text)
	}
	slices.SortFunc(texts, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, text := range texts {
		if text != "" {
			pairs = append(pairs, text, "\x00")
		}
	}
	return strings.NewReplacer(pairs...)
}
