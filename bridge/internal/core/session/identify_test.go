package session

import (
	"crypto/tls"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

// A refused agent waits for minutes, so a failure of the bridge must not look like invalid credentials.
func TestAuthError_RefusesOnlyInvalidCredentials(t *testing.T) {
	for err, want := range map[error]struct {
		status codes.Code
		close  linkv1.Close_Code
	}{
		identity.ErrUnauthenticated:                 {codes.Unauthenticated, linkv1.Close_CODE_REFUSED},
		&identity.AuthError{MalformedRequest: true}: {codes.InvalidArgument, linkv1.Close_CODE_REFUSED},
		identity.ErrUnavailable:                     {codes.Unavailable, linkv1.Close_CODE_RETRY},
		io.EOF:                                      {codes.Internal, linkv1.Close_CODE_RETRY},
	} {
		code, frame := status.Code(authErrorToStatus(err)), rejectionFrame(err)
		if code != want.status || frame.GetClose().GetCode() != want.close {
			t.Errorf("%v: got %s and %v, want %v", err, code, frame, want)
		}
	}
}

func TestCredentials_UseOnlyUnambiguousFairleadToken(t *testing.T) {
	const token = identity.TokenPrefix + "a"
	s := newUnloadedService()
	for name, c := range map[string]struct {
		metadata metadata.MD
		want     string
	}{
		"a proxy's bearer token": {metadata.Pairs("authorization", "Bearer x"), ""},
		"a repeated token":       {metadata.Pairs(proof.TokenMetadata, token, proof.TokenMetadata, token+"b"), ""},
		"both headers": {metadata.Pairs(proof.TokenMetadata, token, "authorization", "Bearer "+token+"b"),
			token},
	} {
		creds, err := s.credentialsFromContext(metadata.NewIncomingContext(t.Context(), c.metadata))
		if creds.Token != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: got %q and %v, want %q", name, creds.Token, err, c.want)
		}
	}
}

func TestProof_RequiresBridgeCertificate(t *testing.T) {
	for want, certificate := range map[codes.Code]func() (*tls.Certificate, error){
		codes.FailedPrecondition: nil,
		codes.Unavailable:        func() (*tls.Certificate, error) { return nil, io.EOF },
		codes.Internal:           func() (*tls.Certificate, error) { return &tls.Certificate{}, nil },
	} {
		s := newUnloadedService()
		s.cfg.InStreamAuthCertificate = certificate
		_, err := s.authenticateInStream(nil, strings.Repeat("00", proof.NonceBytes))
		if status.Code(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
