package syncer

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/diff"
)

// This file decides whether an object that a sync skips as outdated leaves a member out of sync. After a patch through
// the group, all members differ from the stored manifest in the same way, and none needs a sync.

// findOutdatedKeys returns, for each account, the key of the first outdated object that the account is not known to
// share with the others, or "".
func (p *planner) findOutdatedKeys(ctx context.Context, accounts []string,
	outdated []*compare.DeployedObject) ([]string, error) {
	var patched []*compare.DeployedObject
	for _, o := range outdated {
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
	keys := make([]string, len(accounts))
	for _, o := range slices.Backward(outdated) {
		literals, templates := map[digest]bool{}, map[digest]bool{}
		for i := range accounts {
			if v, found := variants[i][o.Key]; found {
				literals[v.literal], templates[v.template] = true, true
			}
		}
		for i := range accounts {
			if _, found := variants[i][o.Key]; !found || len(literals) > 1 && len(templates) > 1 {
				keys[i] = o.Key
			}
		}
	}
	return keys, err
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
