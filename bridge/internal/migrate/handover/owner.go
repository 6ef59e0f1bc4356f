package handover

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Owner is the system that serves an account before an agent takes it over.
type Owner interface {
	// String returns the owner's name in messages, such as "the built-in account".
	fmt.Stringer
	// Describe returns the account with its cluster and default namespace, and warnings about behavior that no agent
	// can inherit. With an error, it returns the parts that are known, or nil.
	Describe(ctx context.Context, name string) (account *linkv1.Account, warnings []string, err error)
	// Contents returns what the account's cluster contains.
	Contents(ctx context.Context, account *linkv1.Account) (inspect.Contents, error)
	// Denied returns the part of access that the owner lacks.
	Denied(ctx context.Context, name string, access []*linkv1.Access) ([]*linkv1.Access, error)
}

// BuiltIn is Clouddriver's built-in Kubernetes provider as an Owner.
type BuiltIn struct {
	*inspect.Inspector

	Index *builtin.Index
}

func (BuiltIn) String() string { return "the built-in account" }

// Describe implements Owner.
func (b BuiltIn) Describe(ctx context.Context, name string) (*linkv1.Account, []string, error) {
	settings, err := b.Index.Settings(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	cluster, err := b.Cluster(ctx, name)
	account := proto.CloneOf(settings)
	account.Cluster = cluster.IDs
	account.DefaultNamespace = cmp.Or(settings.GetDefaultNamespace(), cluster.DefaultNamespace)
	if err != nil || account.GetDefaultNamespace() == cluster.DefaultNamespace {
		return account, nil, err
	}

	warning := fmt.Sprintf("%s runs Jobs without a namespace in %q, and all other stages in %[3]q; the agent uses "+
		"%[3]q for both, so set the namespace in the manifests of Run Job stages",
		b, cluster.DefaultNamespace, account.GetDefaultNamespace())
	return account, []string{warning}, nil
}
