package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/adminclient"
	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// Plan is a validated Agent whose unset fields are filled in from the bridge's settings. Creating a Plan has no side
// effects.
type Plan struct {
	Agent

	// CAPin is the fingerprint of the bridges' CA, with which the agent verifies the bridges.
	CAPin string
	// Release is the tag of the image and the version of the chart.
	Release string
	// Conflict describes the existing account or group with the same name. It is empty if the name is unused.
	Conflict string
	// Warnings lists what the user should know before installing the agent, including Conflict.
	Warnings []string
	// InheritsRBAC is set if the RBAC values are those of the account that the agent takes over.
	InheritsRBAC bool

	isFiatDisabled bool
	inherited      inheritedSettings
}

// Installation is a Plan with its enrollment token and the rendered output.
type Installation struct {
	Plan

	Token, TokenID string
	// Manifest has all resources of the agent. The resources are named after the account.
	Manifest string
	// Scripts install the agent with Helm, kustomize or kubectl, as alternatives to Manifest. They use the fixed
	// resource name fairlead-agent.
	Scripts []Script
}

// maxListedNamespaces limits the namespaces that an error names.
const maxListedNamespaces = 4

var (
	pinPattern     = regexp.MustCompile(`^[a-z0-9:, ]+$`)
	releasePattern = regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$`)
	// taggedVersionPattern matches only versions without a suffix. It is for bridges that do not report the tag
	// of their images.
	taggedVersionPattern = regexp.MustCompile(`^v?([0-9]+\.[0-9]+\.[0-9]+)$`)
)

// Prepare validates an agent and completes it with the bridge's settings.
func Prepare(ctx context.Context, client adminclient.Client, a Agent) (*Plan, error) {
	if err := a.Validate(); err != nil {
		return nil, err
	}
	status, err := client.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil {
		return nil, err
	}
	p := &Plan{Agent: a, CAPin: status.GetCaPin(), Release: bridgeRelease(status)}
	p.BridgeAddress = cmp.Or(a.BridgeAddress, status.GetAgentsAddress())
	p.Registry = cmp.Or(a.Registry, status.GetAgentsRegistry(), release.PlaceholderRegistry)
	p.ImagePullSecret = cmp.Or(a.ImagePullSecret, status.GetAgentsImagePullSecret())
	if p.BridgeAddress == "" {
		return nil, newFieldError("address", "the bridge address is required: specify the HOST:PORT of the bridge Service "+
			"or load balancer, or set agents.advertise in the bridge configuration")
	}
	// Validate again, because the values from the bridge are also inserted into shell scripts.
	if err := p.Validate(); err != nil {
		return nil, err
	}
	if p.CAPin == "" {
		return nil, errors.New("the bridge has no CA pin. If the bridge is waiting for its database, retry when " +
			`"fairlead status" shows a pin. If agents.tls.certFile does not include the CA certificate, ` +
			"set agents.tls.caFile")
	}
	if !pinPattern.MatchString(p.CAPin) {
		return nil, fmt.Errorf("the bridge reported the invalid CA pin %q", p.CAPin)
	}

	if p.Conflict, err = findConflict(ctx, client, a.Account); err != nil {
		p.warn("cannot check whether account %q already exists: %v", a.Account, err)
	} else if p.Conflict != "" {
		p.warn("%s", p.Conflict)
	}
	p.isFiatDisabled = status.FiatEnabled != nil && !status.GetFiatEnabled()
	p.checkImage()
	p.checkAddress(status.GetAgentsTlsNames(), a.BridgeAddress == "")
	return p, nil
}

// bridgeRelease returns the release that the agent should run. This is the bridge's release, because the registry is
// known to have the images of that release. If the bridge's release is unknown, it returns this program's release.
func bridgeRelease(status *adminv1.GetStatusResponse) string {
	if releasePattern.MatchString(status.GetRelease()) {
		return status.GetRelease()
	}
	if match := taggedVersionPattern.FindStringSubmatch(status.GetVersion()); match != nil {
		return match[1]
	}
	return release.Current().Tag()
}

// findConflict returns a warning if an account or group with the name already exists, or "" otherwise. Names are
// compared case-insensitively, as in Clouddriver's tables.
func findConflict(ctx context.Context, client adminclient.Client, name string) (string, error) {
	accounts, err := client.ListAccounts(ctx, &adminv1.ListAccountsRequest{})
	if err != nil {
		return "", err
	}
	for _, account := range accounts.GetAccounts() {
		if accountname.Conflict(account.GetName(), name) {
			return fmt.Sprintf("account %q already exists. For another cluster, choose another name. "+
				"In the same cluster, this replaces the account's labels and permissions; use the same install "+
				"method, namespace and values as before, and then revoke the previous token", account.GetName()), nil
		}
	}
	groups, err := client.ListGroups(ctx, &adminv1.ListGroupsRequest{})
	if err != nil {
		return "", err
	}
	for _, group := range groups.GetGroups() {
		if accountname.Conflict(group.GetName(), name) {
			return fmt.Sprintf("group %q already exists. The bridge rejects an account with the same name; "+
				"choose another name", group.GetName()), nil
		}
	}
	return "", nil
}

// Image returns the reference of the agent's image.
func (p *Plan) Image() string { return p.repository() + ":" + p.Release }

func (p *Plan) repository() string { return p.Registry + "/" + release.AgentImage }

// Enroll creates the enrollment token and renders the output.
func (p *Plan) Enroll(ctx context.Context, client adminclient.Client) (*Installation, error) {
	request := &adminv1.CreateTokenRequest{
		Accounts:            []string{p.Account},
		TtlSeconds:          uint64(p.TokenTTL / time.Second),
		Description:         truncate.Bytes("agent join "+p.Account, limits.AccountNameBytes),
		DeclaredPermissions: &adminv1.AccountPermissions{Read: p.ReadRoles, Write: p.WriteRoles},
		Inherit:             true,
	}
	if p.bindsToken() {
		// Bridges of every release bind a single-use token to one key, and apply its TTL only to enrollment.
		request.Uses, request.TtlSeconds = 1, uint64(p.EnrollWithin/time.Second)
	}
	created, err := client.CreateToken(ctx, request)
	if err != nil {
		return nil, err
	}
	in := &Installation{Plan: *p, Token: created.GetToken(), TokenID: created.GetId()}
	in.Warnings = slices.Concat(in.Warnings, created.GetWarnings())
	inherited, err := parseInheritedSettings(created.GetInheritedSettings(), created.GetRbacValues())
	if err != nil {
		return nil, fmt.Errorf("cannot read the account settings that the bridge reported: %w", err)
	}
	in.inherit(inherited)
	if !in.IsTakeover() || len(p.ReadRoles)+len(p.WriteRoles) > 0 {
		in.checkPermissions() // Inherited permissions change nothing.
	}
	if in.Manifest, err = in.renderAccountManifest(); err != nil {
		return nil, fmt.Errorf("cannot render the manifest: %w", err)
	}
	if in.Scripts, err = in.renderScripts(); err != nil {
		return nil, fmt.Errorf("cannot render the install scripts: %w", err)
	}
	return in, nil
}
