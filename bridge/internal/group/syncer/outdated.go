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
	if !p.isAutomatic() && len(p.outdated) > 0 {
		if err := p.checkOutdated(ctx, accounts, results); err != nil {
			return nil, err
		}
	}

	objectsOf := func(i int) []*compare.DeployedObject { return p.strandedObjects(accounts[i]) }
	err := p.Comparer.CheckEach(ctx, p.spec, accounts, objectsOf, func(i int, d compare.Difference) {
		r := &results[i]
		key := d.Object.Key
		if d.Action == diff.Unchanged { // The object does not exist.
			r.absentKeys = append(r.absentKeys, key)
		} else if p.gaps[accounts[i]][key].IsEarlierVersion {
			r.outOfSync = append(r.outOfSync, OutOfSyncObject{Key: key, ProblemCode: reasoncode.Outdated,
				Problem: compare.MissedVersionChange})
		} else if p.gaps[accounts[i]][key].Kind == delivery.MissedDelete {
			r.outOfSync = append(r.outOfSync, OutOfSyncObject{Key: key, Differs: d.Action == diff.Updated,
				ProblemCode: reasoncode.NotDeleted,
				Problem:     "missed its deletion; " + missedDeleteAdvice + "sync again"})
		}
	})
	return results, err
}

// strandedObjects returns the objects whose patch or delete a member has missed, as objects that must not exist.
func (p *planner) strandedObjects(account string) (objects []*compare.DeployedObject) {
	for _, key := range slices.Sorted(maps.Keys(p.gaps[account])) {
		kind := p.gaps[account][key].Kind
		if kind == delivery.MissedPatch || kind == delivery.MissedDelete {
			objects = append(objects, compare.NewDeletedObject(key))
		}
	}
	return objects
}

const missedDeleteAdvice = "repeat the Delete stage, or delete the resource in the cluster and "

// checkOutdated adds the first outdated object that an account is not known to share with the others to its result.
func (p *planner) checkOutdated(ctx context.Context, accounts []string, results []unrepeatableChanges) error {
	variants, err := p.readVariants(ctx, accounts)
	if err != nil {
		return err
	}

	for _, o := range p.outdated {
		count, areSame := compareVariants(variants, o.Key)
		for i := range accounts {
			_, hasVariant := variants[i][o.Key]
			isShared := hasVariant && areSame
			if isShared && count == len(p.members) {
				results[i].shared = append(results[i].shared, o)
			}
			if !isShared && len(results[i].outOfSync) == 0 {
				results[i].outOfSync = []OutOfSyncObject{{Key: o.Key, ProblemCode: reasoncode.Outdated,
					Problem: "skipped: its stored state is outdated"}}
			}
		}
	}
	return nil
}

// readVariants returns, for each account, the outdated objects that it has and is not known to lack a change of.
func (p *planner) readVariants(ctx context.Context, accounts []string) ([]map[string]variant, error) {
	var patched []*compare.DeployedObject
	for _, o := range p.outdated {
		if o.MayBeCurrent {
			patched = append(patched, &compare.DeployedObject{Object: o.Object})
		}
	}
	variants := make([]map[string]variant, len(accounts))
	for i := range variants {
		variants[i] = map[string]variant{}
	}

	objectsOf := func(int) []*compare.DeployedObject { return patched }
	err := p.Comparer.CheckEach(ctx, p.spec, accounts, objectsOf, func(i int, d compare.Difference) {
		gap, hasGap := p.gaps[accounts[i]][d.Object.Key]
		exists := d.Action == diff.Unchanged || d.Action == diff.Updated
		isKnownBehind := hasGap && gap.Kind != delivery.Unknown
		if exists && !isKnownBehind {
			variants[i][d.Object.Key] = newVariant(d.Changes, p.valueReplacer(ctx, accounts[i]))
		}
	})
	return variants, err
}

// compareVariants returns how many accounts have a variant of an object, and whether those are the same, either
// literally or apart from each member's values.
func compareVariants(variants []map[string]variant, key string) (count int, areSame bool) {
	literals := map[digest]bool{}
	templates := map[digest]bool{}
	for _, byKey := range variants {
		if v, found := byKey[key]; found {
			literals[v.literal] = true
			templates[v.template] = true
			count++
		}
	}
	return count, len(literals) <= 1 || len(templates) <= 1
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
