// Package identityapi serves the admin API procedures for tokens, certificates, the certificate authority and the
// encryption key.
package identityapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/trust"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// TrustManager manages the certificates and keys of the bridges.
type TrustManager interface {
	// Pin returns the fingerprint by which agents recognize the certificate authority, or "" if the authority is not
	// loaded yet.
	Pin() string
	// RotateKey re-encrypts all secrets with the newest key.
	RotateKey(ctx context.Context) (id string, encrypted int, err error)
	// RotateAuthority runs one step of a CA rotation. With an empty step, it only returns the current state.
	RotateAuthority(ctx context.Context, step identity.RotationStep, overrides trust.Overrides) (*identity.Authority,
		error)
	// Clients returns the readiness of agents and plugins for a rotation step.
	Clients(ctx context.Context, a *identity.Authority, step identity.RotationStep) ([]trust.Client, error)
	// IssuePluginCertificate signs a plugin's certificate request, and also returns the CAs that the plugin must trust.
	IssuePluginCertificate(ctx context.Context, csr []byte, ttl time.Duration, description string) (id string,
		certificate []byte, cas [][]byte, err error)
}

// IdentitiesHandler serves the admin API procedures for tokens, certificates and keys.
type IdentitiesHandler struct {
	Tokens *identity.TokenManager
	Trust  TrustManager
	// PrepareJoin validates a token request that has declared permissions, and returns what its agent inherits.
	PrepareJoin func(context.Context, *adminv1.CreateTokenRequest) (settings, rbacValues string, err error)
	// CheckOwner returns an error if a token for patterns would expose a group.
	CheckOwner func(ctx context.Context, patterns []string) error
	Log        *slog.Logger
}

// CreateToken creates an enrollment token or a user token.
func (i *IdentitiesHandler) CreateToken(ctx context.Context,
	r *connect.Request[adminv1.CreateTokenRequest]) (*connect.Response[adminv1.CreateTokenResponse], error) {
	m := r.Msg
	if m.GetTtlSeconds() > math.MaxInt64/uint64(time.Second) {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("ttl_seconds: %d is too large", m.GetTtlSeconds()))
	}
	spec := identity.TokenSpec{
		Patterns:        m.GetAccounts(),
		TTL:             time.Duration(m.GetTtlSeconds()) * time.Second,
		Description:     m.GetDescription(),
		MaxUses:         int(m.GetUses()),
		Role:            identity.Role(m.GetRole()),
		IssuerPatterns:  admin.CallerFromContext(ctx).TeamPatterns(),
		ManagerPatterns: admin.CallerFromContext(ctx).ManagerPatterns(),
	}
	if err := spec.Validate(); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if spec.IsOwner() {
		if err := i.CheckOwner(ctx, spec.Patterns); err != nil {
			return nil, err
		}
	}
	var inherited, rbacValues string
	if m.GetDeclaredPermissions() != nil {
		var err error
		if inherited, rbacValues, err = i.PrepareJoin(ctx, m); err != nil {
			return nil, err
		}
	}
	id, text, err := i.Tokens.CreateFromSpec(ctx, spec)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	return connect.NewResponse(&adminv1.CreateTokenResponse{Id: id, Token: text, CaPin: i.Trust.Pin(),
		InheritedSettings: inherited, RbacValues: rbacValues}), nil
}

// ListTokens returns the metadata of the tokens whose accounts the caller can see.
func (i *IdentitiesHandler) ListTokens(ctx context.Context,
	_ *connect.Request[adminv1.ListTokensRequest]) (*connect.Response[adminv1.ListTokensResponse], error) {
	tokens, err := i.Tokens.List(ctx)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ListTokensResponse{}
	for _, t := range tokens {
		if !admin.VisibilityFromContext(ctx).IncludesAll(t.AccountPatterns) {
			continue
		}
		response.Tokens = append(response.Tokens, respond.Token(t))
	}
	return connect.NewResponse(response), nil
}

// RevokeToken revokes a token.
func (i *IdentitiesHandler) RevokeToken(ctx context.Context,
	r *connect.Request[adminv1.RevokeTokenRequest]) (*connect.Response[adminv1.RevokeTokenResponse], error) {
	if err := i.authorizeRevoke(ctx, r.Msg.GetId()); err != nil {
		return nil, err
	}
	err := i.Tokens.Revoke(ctx, r.Msg.GetId())
	if errors.Is(err, identity.ErrTokenNotFound) {
		return nil, apierror.NotFound(reasoncode.TokenNotFound,
			fmt.Errorf(`%w; run "fairlead token list" to see existing tokens`, err))
	}
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	return connect.NewResponse(&adminv1.RevokeTokenResponse{}), nil
}

// authorizeRevoke returns an error unless the caller is an operator or could have created the token.
func (i *IdentitiesHandler) authorizeRevoke(ctx context.Context, id string) error {
	caller := admin.CallerFromContext(ctx)
	if caller.IsOperator() {
		return nil
	}
	tokens, err := i.Tokens.List(ctx)
	if err != nil {
		return respond.Unavailable(err)
	}
	for _, t := range tokens {
		if t.ID == id && t.Role == "" && caller.CanGrant(t.AccountPatterns) {
			return nil
		}
	}
	return caller.PermissionError(admin.TokenPermissionMessage)
}

// IssuePluginCertificate issues a client certificate for the plugin.
func (i *IdentitiesHandler) IssuePluginCertificate(
	ctx context.Context, r *connect.Request[adminv1.IssuePluginCertificateRequest],
) (*connect.Response[adminv1.IssuePluginCertificateResponse], error) {
	ttl := r.Msg.GetTtlSeconds()
	if ttl > math.MaxInt64/uint64(time.Second) {
		return nil, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("ttl_seconds: %d is too large", ttl))
	}
	id, certificate, cas, err := i.Trust.IssuePluginCertificate(ctx, r.Msg.GetCsr(), time.Duration(ttl)*time.Second,
		r.Msg.GetDescription())
	if errors.Is(err, identity.ErrUnauthenticated) {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	return connect.NewResponse(&adminv1.IssuePluginCertificateResponse{
		Id: id, Certificate: certificate, Ca: cas[0], OtherCas: cas[1:],
	}), nil
}

// RotateKey re-encrypts all secrets with the newest key.
func (i *IdentitiesHandler) RotateKey(ctx context.Context,
	_ *connect.Request[adminv1.RotateKeyRequest]) (*connect.Response[adminv1.RotateKeyResponse], error) {
	id, encrypted, err := i.Trust.RotateKey(ctx)
	switch {
	case errors.Is(err, identity.ErrRotationBlocked):
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	case errors.Is(err, identity.ErrWrongKey):
		return nil, connect.NewError(connect.CodeDataLoss, err)
	case err != nil:
		return nil, respond.Unavailable(err)
	}
	i.Log.Info("re-encrypted all secrets with the newest key", "key", id, "secrets", strconv.Itoa(encrypted))
	return connect.NewResponse(&adminv1.RotateKeyResponse{KeyId: id, Sealed: uint32(encrypted)}), nil
}
