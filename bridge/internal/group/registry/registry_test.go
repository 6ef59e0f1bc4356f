package registry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// fakeSpecStore is an in-memory SpecStore.
type fakeSpecStore []store.Group

func (m *fakeSpecStore) Groups(context.Context) ([]store.Group, error) { return slices.Clone(*m), nil }

func (m *fakeSpecStore) CreateGroup(_ context.Context, g store.Group) error {
	*m = append(*m, g)
	return nil
}

func (m *fakeSpecStore) UpdateGroup(ctx context.Context, g store.Group, previous string) error {
	return errors.Join(m.DeleteGroup(ctx, g.Name, previous), m.CreateGroup(ctx, g))
}

func (m *fakeSpecStore) DeleteGroup(_ context.Context, name, _ string) error {
	*m = slices.DeleteFunc(*m, func(g store.Group) bool { return g.Name == name })
	return nil
}

func (*fakeSpecStore) FindAccountName(context.Context, string) (string, error) { return "", nil }

func (*fakeSpecStore) FindGroupName(context.Context, string) (string, error) { return "", nil }

func allowAll(groupspec.Spec) error { return nil }

func TestRegistry_MergesDynamicAndConfiguredGroups(t *testing.T) {
	stored, configured, notifications := &fakeSpecStore{}, []groupspec.Spec{{Name: "file"}}, 0
	parse := func(definition string) (groupspec.Spec, error) {
		if definition == "" {
			return groupspec.Spec{}, errors.New("is empty")
		}
		return groupspec.Spec{Name: definition, Accounts: []string{"a"}}, nil
	}
	newRegistry := func() *Registry {
		return New(stored, func() []groupspec.Spec { return configured }, parse, func() { notifications++ },
			slog.New(slog.DiscardHandler))
	}
	r, other, ctx := newRegistry(), newRegistry(), t.Context()
	names := func(r *Registry) string {
		var list []string
		for _, spec := range r.Specs() {
			list = append(list, spec.Name)
		}
		return strings.Join(list, " ")
	}
	if _, err := r.Set(ctx, "eu", "ada", Precondition{}, allowAll); err != nil || names(r) != "file eu" || notifications != 1 {
		t.Errorf("%v: %s", err, names(r))
	}
	if err := other.Refresh(ctx); err != nil || names(other) != "file eu" {
		t.Errorf("another bridge: %v: %s", err, names(other))
	}
	if row, found := r.FindDynamic("eu"); !found || row.UpdatedBy != "ada" {
		t.Errorf("%+v", row)
	}
	for definition, want := range map[string]error{"": ErrInvalidDefinition, "FILE": ErrDefinedInConfig,
		"EU": ErrInvalidDefinition} {
		_, err := r.Set(ctx, definition, "ada", Precondition{}, allowAll)
		if !errors.Is(err, want) || len(*stored) != 1 {
			t.Errorf("%q: %v", definition, err)
		}
	}
	configured = append(configured, groupspec.Spec{Name: "Eu"})
	if _, found := r.FindDynamic("eu"); found || names(r) != "file Eu" {
		t.Errorf("the configured group does not take precedence: %s", names(r))
	}
	configured = configured[:1]
	for name, want := range map[string]error{"file": ErrDefinedInConfig, "us": ErrNoDynamicGroup, "eu": nil} {
		if err := r.Delete(ctx, name, allowAll); !errors.Is(err, want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i := range maxDynamicGroups + 1 {
		_, err := r.Set(ctx, fmt.Sprint("g", i), "ada", Precondition{}, allowAll)
		if (i == maxDynamicGroups) != errors.Is(err, ErrInvalidDefinition) {
			t.Errorf("%d groups: %v", i, err)
		}
	}
}
