package builtin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var (
	// ErrNotDefined means that Clouddriver has no built-in Kubernetes account with exactly the requested name.
	ErrNotDefined = errors.New("no built-in Kubernetes account has this name")
	// ErrSettingsUnknown means that no plugin has reported, or that a replica has not reported an account's settings.
	ErrSettingsUnknown = errors.New("its settings have not been reported; " +
		"check that every Clouddriver replica runs with the plugin")
)

// Settings returns the inherited properties of a built-in Kubernetes account as a declaration, with the defaults of
// WithDefaults. The settings stay known while Clouddriver is down. It returns an error if the replicas disagree.
func (x *Index) Settings(ctx context.Context, name string) (*linkv1.Account, error) {
	replicas, err := x.replicas.read(ctx, 0)
	if err != nil {
		return nil, err
	}
	settings, err := commonSettings(lastRunning(replicas), name)
	if errors.Is(err, ErrNotDefined) {
		err = x.explainUnreported(ctx, name)
	}
	if err != nil {
		return nil, fmt.Errorf("built-in account %q: %w", name, err)
	}
	return settings, nil
}

// DefaultNamespace returns the namespace that Clouddriver itself gives to a built-in account's operations without one.
// It returns "" if Clouddriver leaves that to kubectl, or if no replica has reported the account.
func (x *Index) DefaultNamespace(ctx context.Context, name string) (string, error) {
	replicas, err := x.replicas.read(ctx, 0)
	if err != nil {
		return "", err
	}
	for _, r := range lastRunning(replicas) {
		settings, err := r.decodeSettings(name)
		if err == nil && settings.GetDefaultNamespace() != "" {
			return settings.GetDefaultNamespace(), nil
		}
	}
	return "", nil
}

// explainUnreported returns ErrNotDefined, unless the account is stored and Clouddriver has yet to load it.
func (x *Index) explainUnreported(ctx context.Context, name string) error {
	stored, provider, err := x.opts.Store.FindClouddriverAccount(ctx, name)
	if err != nil {
		return err
	}
	if provider == kubernetes && stored.Name == name {
		return ErrSettingsUnknown
	}
	return ErrNotDefined
}

func commonSettings(replicas []replica, name string) (*linkv1.Account, error) {
	if len(replicas) == 0 {
		return nil, ErrSettingsUnknown
	}
	first, err := replicas[0].decodeSettings(name)
	if err != nil {
		return nil, err
	}
	for _, r := range replicas[1:] {
		other, err := r.decodeSettings(name)
		if err != nil {
			return nil, err
		}
		if !proto.Equal(first, other) {
			return nil, fmt.Errorf("the Clouddriver replicas %q and %q define it differently; "+
				"retry when they have the same configuration", replicas[0].Host, r.Host)
		}
	}
	if first == nil {
		return nil, ErrNotDefined
	}
	return first, nil
}

// decodeSettings returns nil if the replica does not define the account.
func (r Report) decodeSettings(name string) (*linkv1.Account, error) {
	account := r.findKubernetesAccount(name)
	if account == nil {
		return nil, nil
	}
	if len(account.Settings) == 0 {
		return nil, ErrSettingsUnknown
	}
	settings, err := unmarshalDeclaration(account.Settings)
	if err != nil {
		return nil, err
	}
	return WithDefaults(settings), nil
}

func unmarshalDeclaration(text []byte) (*linkv1.Account, error) {
	declaration := &linkv1.Account{}
	return declaration, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, declaration)
}

// EncodeSettings converts a ManagedAccount to a declaration in JSON. It drops every property that is not inherited.
// Clouddriver has already set the defaults of the boolean properties.
func EncodeSettings(account map[string]any) (json.RawMessage, error) {
	fields := map[string]any{}
	for name, property := range Properties() {
		if property.IsInherited {
			fields[name] = account[name]
		}
	}
	fields["rawResources"] = fields["rawResourcesEndpointConfig"]
	if permissions, ok := fields["permissions"].(map[string]any); ok {
		messages := map[string]any{}
		for authorization, roles := range permissions {
			messages[authorization] = map[string]any{"roles": roles}
		}
		fields["permissions"] = messages
	}

	text, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	declaration, err := unmarshalDeclaration(text) // This drops unknown nested properties.
	if err != nil {
		return nil, err
	}
	return protojson.Marshal(declaration)
}

// WithDefaults returns a copy of a declaration with the values that Clouddriver uses for its empty fields, and without
// empty lists of roles or expressions. The result can be compared with that of Settings.
func WithDefaults(declaration *linkv1.Account) *linkv1.Account {
	d := proto.CloneOf(declaration)
	d.Environment = cmp.Or(d.GetEnvironment(), d.GetName())
	d.AccountType = cmp.Or(d.GetAccountType(), d.GetName())
	d.NamingStrategy = cmp.Or(d.GetNamingStrategy(), inherit.DefaultNamingStrategy)
	for _, r := range d.GetCustomResources() {
		r.SpinnakerKind = cmp.Or(r.GetSpinnakerKind(), inherit.DefaultSpinnakerKind)
		r.DeployPriority = cmp.Or(r.GetDeployPriority(), inherit.DefaultDeployPriority)
	}
	for authorization, roles := range d.GetPermissions() {
		if len(roles.GetRoles()) == 0 {
			delete(d.Permissions, authorization)
		}
	}

	// The expressions are sets in Clouddriver.
	slices.Sort(d.GetRawResources().GetKindExpressions())
	slices.Sort(d.GetRawResources().GetOmitKindExpressions())
	if proto.Size(d.GetRawResources()) == 0 {
		d.RawResources = nil
	}
	return d
}
