package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/redact"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// lastApplied is where kubectl keeps the manifest that it applied.
const lastApplied = "kubectl.kubernetes.io/last-applied-configuration"

// ErrNoGroup says that there is no such group, ErrNoMember that an account is not in it.
var (
	ErrNoGroup  = errors.New("there is no such group")
	ErrNoMember = errors.New("it is no member of the group")
)

// Synced is an account after a sync.
type Synced struct {
	Account string
	// Lacked are the objects that were not as the group was told; the others were.
	Lacked []Lacking
}

// Lacking is an object that an account did not have, or had in another version.
type Lacking struct {
	// Object is "deployment/shop/web".
	Object string
	// Missing: there was none.
	Missing bool
	// Problem is why it is still not there.
	Problem string
}

// Sync brings accounts to what their group was told last, all members if none is named. It changes only what they lack.
// With dry, the clusters are asked whether they would take it, and nothing is changed. objects is how many the group
// was told; old are those that have changed in another way since, and are left as they are.
func (g *Groups) Sync(ctx context.Context, name string, accounts []string, dry bool) (result []Synced, objects int,
	old []string, err error) {
	r := g.rule(name)
	if r == nil {
		return nil, 0, nil, fmt.Errorf("group %q: %w", name, ErrNoGroup)
	}
	all, complete := g.Accounts.List()
	if !complete {
		return nil, 0, nil, fmt.Errorf("group %q: the bridge does not know all accounts yet", name)
	}
	members := names(r.members(all))
	for _, account := range accounts {
		if !slices.Contains(members, account) {
			return nil, 0, nil, fmt.Errorf("account %q: %w %q", account, ErrNoMember, name)
		}
	}
	if len(accounts) > 0 {
		members = accounts
	}
	told, err := g.Told.GroupObjects(ctx, name, maximumTold)
	if err != nil {
		return nil, 0, nil, err
	}
	var wanted []want
	for _, o := range told {
		if o.Stale > 0 {
			old = append(old, o.Object)
			continue
		}
		w, err := g.want(o)
		if err != nil {
			return nil, 0, nil, err
		}
		wanted = append(wanted, w)
	}
	result = make([]Synced, len(members))
	each := func(ctx context.Context, member string, _ io.Writer) (*linkv1.Outcome, error) {
		result[slices.Index(members, member)] = g.sync(ctx, member, wanted, dry)
		return nil, nil //nolint:nilnil // the result has it
	}
	g.each(ctx, members, each)
	return result, len(told), old, ctx.Err()
}

// want is an object as accounts are to have it.
type want struct {
	object string
	op     *linkv1.Operation
	get    *linkv1.Operation
	scale  *linkv1.Operation // nil: as many replicas as it says
	secret bool              // the manifest may hold a Secret, which the caller of a sync must not see quoted
	check  scopeCheck
}

func (g *Groups) want(o store.GroupObject) (w want, err error) {
	content, err := g.Sealer.Open(toldName(o.Group, o.Object), o.Sealed)
	if err != nil {
		return w, fmt.Errorf("object %s: %w", o.Object, err)
	}
	w = want{object: o.Object, op: &linkv1.Operation{}}
	var named object
	if err = proto.Unmarshal(content, w.op); err == nil {
		err = json.Unmarshal(manifest(w.op), &named)
	}
	if err != nil {
		return w, fmt.Errorf("object %s: %w", o.Object, err)
	}
	w.secret = redact.MayTouchSecret(w.op)
	w.check = g.newScopeCheck(w.op)
	kind, meta := named.Kind, named.Metadata
	if group, _, has := strings.Cut(named.APIVersion, "/"); has {
		kind += "." + group
	}
	w.get = &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: kind, Namespace: meta.Namespace,
		Name: meta.Name}}}
	if o.Scaled != nil {
		w.scale = &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{Kind: kind,
			Namespace: meta.Namespace, Name: meta.Name, Replicas: *o.Scaled}}}
	}
	return w, nil
}

// sync brings one account to what is wanted, object by object in the order in which the group was told.
func (g *Groups) sync(ctx context.Context, member string, wanted []want, dry bool) Synced {
	s := Synced{Account: member}
	for _, w := range wanted {
		lacks := Lacking{Object: w.object}
		if err := w.check.validate(ctx, member); err != nil {
			lacks.Problem = err.Error()
			s.Lacked = append(s.Lacked, lacks)
			continue
		}
		live := &kept{held: &g.held}
		outcome, err := g.Runner.Run(ctx, member, w.get, false, live)
		g.held.Add(-int64(live.text.Len()))
		a := answer{outcome: outcome, err: err}
		switch problem := a.sharedProblem(nil, w.secret); {
		case failedFor(outcome, "NotFound"):
			lacks.Missing = true
		case problem != "":
			lacks.Problem = problem
		case has(live.text.Bytes(), manifest(w.op)):
			continue
		}
		if lacks.Problem == "" {
			lacks.Problem = g.give(ctx, member, w, lacks.Missing, dry)
		}
		s.Lacked = append(s.Lacked, lacks)
		if a.absent() {
			break // it is for all other objects, too
		}
	}
	return s
}

// give has an account get an object, or asks whether it would. It returns what went wrong.
func (g *Groups) give(ctx context.Context, member string, w want, missing, dry bool) string {
	op := w.op
	if missing && op.GetReplace() != nil {
		op = creation(op)
	}
	todo := []*linkv1.Operation{op}
	if w.scale != nil && !dry {
		todo = append(todo, w.scale)
	}
	for _, op := range todo {
		if dry {
			op = rehearsed(op)
		}
		outcome, err := g.Runner.Run(ctx, member, op, !dry, io.Discard)
		if problem := (&answer{outcome: outcome, err: err}).sharedProblem(op, w.secret); problem != "" {
			return problem
		}
	}
	return ""
}

// has tells whether a live object is what a manifest made: by what kubectl noted, or else because it has all that the
// manifest says. Replicas that an autoscaler changed make no difference to the former.
func has(live, wanted []byte) bool {
	var is, want map[string]any
	if json.Unmarshal(live, &is) != nil || json.Unmarshal(wanted, &want) != nil {
		return false
	}
	if noted, kept := annotations(is)[lastApplied].(string); kept {
		var applied map[string]any
		if json.Unmarshal([]byte(noted), &applied) != nil {
			return false
		}
		return reflect.DeepEqual(plainly(applied), plainly(want))
	}
	return covers(is, want)
}

func annotations(o map[string]any) map[string]any {
	meta, _ := o["metadata"].(map[string]any)
	annotations, _ := meta["annotations"].(map[string]any)
	return annotations
}

// plainly leaves out what kubectl adds to a manifest before it notes it.
func plainly(o map[string]any) map[string]any {
	if meta, has := o["metadata"].(map[string]any); has && len(annotations(o)) == 0 {
		delete(meta, "annotations")
	}
	return o
}

// covers tells whether a value has all that another one has.
func covers(is, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		is, same := is.(map[string]any)
		for key, value := range want {
			if !same || !covers(is[key], value) {
				return false
			}
		}
		return true
	case []any:
		is, same := is.([]any)
		if !same || len(is) != len(want) {
			return false
		}
		for i := range want {
			if !covers(is[i], want[i]) {
				return false
			}
		}
		return true
	}
	return reflect.DeepEqual(is, want)
}
