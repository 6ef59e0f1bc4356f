package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file names the accounts, groups and tokens whose behavior this release changes.

// firstMigration is this release's first migration. While it is pending, the release's defaults are new.
const firstMigration = "00059_converted_rows.sql"

// account is what the checks need to know about a stored account.
type account struct {
	name string
	// hasMoved is true if the account has moved to another cluster without approval.
	hasMoved bool
	// usesDefaultFields is true if the account's agent has not set kubernetes.cacheFields.
	usesDefaultFields bool
}

// checkDefaults needs the schema of the previous release, or a later one.
func checkDefaults(ctx context.Context, s *store.Store, cfg *config.Config, groups []groupspec.Spec,
	pendingMigrations []string) ([]doctor.Finding, error) {
	if len(pendingMigrations) > 0 && pendingMigrations[0] < firstMigration {
		return nil, nil
	}
	accounts, err := loadAccounts(ctx, s)
	if err != nil {
		return nil, err
	}
	owners, err := identity.LoadOwners(ctx, s, cfg.Agents.Certificates, cfg.Agents.ServiceAccounts)
	if err != nil {
		return nil, err
	}
	findings := slices.Concat(checkOwners(cfg, groups, owners), checkCacheFields(accounts))
	if !slices.Contains(pendingMigrations, firstMigration) {
		return findings, nil
	}

	tokens, err := s.UnlimitedTokens(ctx)
	if err != nil {
		return nil, err
	}
	return slices.Concat(findings, checkMoves(accounts), checkFailAfter(cfg, accounts),
		checkTokens(tokens, accounts)), nil
}

// loadAccounts returns the accounts sorted by name.
func loadAccounts(ctx context.Context, s *store.Store) (accounts []account, err error) {
	revisions, err := s.AccountRevisions(ctx)
	if err != nil {
		return nil, err
	}
	const batchSize = 200 // A row includes the account's facts, which can be large.
	lenient := protojson.UnmarshalOptions{DiscardUnknown: true}
	for names := range slices.Chunk(slices.Collect(maps.Keys(revisions)), batchSize) {
		rows, err := s.Accounts(ctx, names)
		if err != nil {
			return nil, err
		}
		for _, row := range slices.DeleteFunc(rows, func(row store.Account) bool { return row.RemovalInProgress }) {
			declaration, facts := &linkv1.Account{}, &linkv1.Facts{}
			if err := lenient.Unmarshal([]byte(row.DeclarationJSON), declaration); err != nil {
				return nil, fmt.Errorf("account %q: %w", row.Name, err)
			}
			if err := lenient.Unmarshal([]byte(row.ClusterInfoJSON), facts); err != nil {
				return nil, fmt.Errorf("account %q: %w", row.Name, err)
			}
			accounts = append(accounts, account{name: row.Name, hasMoved: len(declaration.GetMovedFrom()) > 0,
				usesDefaultFields: facts.GetServerVersion() != "" && facts.GetCacheFields() == ""})
		}
	}
	slices.SortFunc(accounts, func(a, b account) int { return strings.Compare(a.name, b.name) })
	return accounts, nil
}

// warnAbout returns a warning that ends with the names of the affected accounts, or nil if there are none.
func warnAbout(accounts []account, isAffected func(account) bool, text, fix string) []doctor.Finding {
	names := namesOf(accounts, isAffected)
	if names == "" {
		return nil
	}
	return []doctor.Finding{{Check: "accounts", Level: doctor.Warning, Code: reasoncode.Outdated,
		Text: text + ": " + names, Fix: fix}}
}

func namesOf(accounts []account, matches func(account) bool) string {
	var names []string
	for _, a := range accounts {
		if matches(a) {
			names = append(names, a.name)
		}
	}
	return strings.Join(names, ", ")
}

// checkOwners reports the groups whose rollouts upgraded bridges reject.
func checkOwners(cfg *config.Config, groups []groupspec.Spec, owners []groupspec.Owner) (findings []doctor.Finding) {
	slices.SortFunc(owners, func(a, b groupspec.Owner) int { return strings.Compare(a.Identity, b.Identity) })
	for _, g := range groups {
		exposure := registry.Exposure{Group: g.Name, Unnamed: g.UnnamedOwners(owners)}
		if len(exposure.Unnamed) == 0 {
			continue
		}
		f := doctor.Finding{Check: "groups", Level: doctor.Fault, Code: reasoncode.UnnamedOwners,
			Text: "this version rejects the rollouts of " + exposure.String(),
			Fix:  registry.ExposureFix, Command: exposure.Command()}
		if slices.ContainsFunc(cfg.Accounts.Groups, func(other groupspec.Spec) bool { return other.Name == g.Name }) {
			f.Fix += ", in accounts.groups of the bridge configuration"
			f.Command = ""
		}
		findings = append(findings, f)
	}
	return findings
}

func checkCacheFields(accounts []account) []doctor.Finding {
	return warnAbout(accounts, func(a account) bool { return a.usesDefaultFields },
		"after their agents are upgraded, these accounts cache only the fields that Spinnaker and Fairlead read",
		"if another plugin reads cached manifests, first set kubernetes.cacheFields to full in the agent configuration")
}

func checkMoves(accounts []account) []doctor.Finding {
	return warnAbout(accounts, func(a account) bool { return a.hasMoved },
		"every move to another cluster now needs approval, and these accounts have moved without it",
		`approve later moves with "fairlead account allow-replacement NAME --cluster ID", `+
			"or set accounts.policies[].replaceAfter for clusters that are rebuilt unattended")
}

func checkFailAfter(cfg *config.Config, accounts []account) []doctor.Finding {
	usesDefault := func(a account) bool {
		policy := cfg.Accounts.Policies.Of(a.name, glob.Match)
		hasOwnLimit := policy != nil && policy.Health.FailAfter != nil
		return !hasOwnLimit && !cfg.Health.IsFailAfterSet
	}
	return warnAbout(accounts, usesDefault,
		fmt.Sprintf("unless the bridges set health.failAfter, a cause such as a crash loop now fails a stage after %s "+
			"in these accounts", cfg.Health.FailAfter),
		"to wait for the stage's timeout instead, set health.failAfter to 0s")
}

// checkTokens reports the enrollment tokens that get the limits of the roles that created them.
func checkTokens(tokens []store.UnlimitedToken, accounts []account) (findings []doctor.Finding) {
	for _, token := range tokens {
		if token.IsRevoked {
			continue
		}
		text := fmt.Sprintf("the enrollment token %s gets the limits of the team or manager that created it", token.ID)
		isCovered := func(a account) bool { return glob.MatchAny(token.AccountPatterns, a.name) }
		if names := namesOf(accounts, isCovered); names != "" {
			text += ", which can affect these accounts: " + names
		}
		findings = append(findings, doctor.Finding{Check: "tokens", Level: doctor.Warning, Code: reasoncode.Outdated,
			Text: text, Fix: "if its agents serve an operator's accounts, first give them an operator's token"})
	}
	return findings
}
