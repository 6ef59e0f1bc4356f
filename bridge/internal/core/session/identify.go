package session

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

// proofTimeout is how long an agent may take to respond to the bridge's authentication challenge.
const proofTimeout = 15 * time.Second

// authenticate returns the identity of the agent that opens a session.
func (s *Service) authenticate(stream agentv1.AgentService_SessionServer) (identity.Identity, error) {
	ctx := stream.Context()
	creds, err := s.credentialsFromContext(ctx)
	if err != nil {
		return identity.Identity{}, err
	}
	nonce := metadataValue(ctx, proof.NonceMetadata)
	if nonce == "" || creds.Token != "" {
		return s.cfg.Authenticator.Identify(ctx, creds)
	}
	var id identity.Identity
	if creds.Certificates, err = s.authenticateInStream(stream, nonce); err == nil {
		id, err = s.cfg.Authenticator.Identify(ctx, creds)
	}
	if err != nil && ctx.Err() == nil {
		// Send the error as a frame too. Proxies forward frames immediately, but they forward the gRPC status only
		// after the agent has closed its side of the stream.
		_ = stream.Send(rejectionFrame(err)) // Ignore a send error: the gRPC status also carries err.
	}
	return id, err
}

// rejectionFrame returns the Close frame for an agent that failed to authenticate.
func rejectionFrame(err error) *linkv1.SessionDown {
	code, st := linkv1.Close_CODE_RETRY, status.Convert(authErrorToStatus(err))
	if st.Code() == codes.Unauthenticated || st.Code() == codes.InvalidArgument {
		code = linkv1.Close_CODE_REFUSED
	}
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Close{Close: &linkv1.Close{Code: code,
		Reason: st.Message()}}}
}

// credentialsFromContext returns the credentials in a call's metadata and TLS state.
func (s *Service) credentialsFromContext(ctx context.Context) (identity.AgentCredentials, error) {
	creds := identity.AgentCredentials{Token: metadataValue(ctx, proof.TokenMetadata)}
	if token, ok := strings.CutPrefix(metadataValue(ctx, "authorization"), "Bearer "); ok && creds.Token == "" &&
		strings.HasPrefix(token, identity.TokenPrefix) {
		// Agents of 0.7.0 send their token in this header. A token without Fairlead's prefix is meant for a proxy.
		creds.Token = token
	}
	if p, ok := peer.FromContext(ctx); ok {
		var err error
		if creds.Certificates, err = clientCertificates(p.AuthInfo); err != nil {
			return creds, status.Error(codes.Unauthenticated, "invalid client certificate: "+err.Error())
		}
	}
	if creds.Token == "" && len(creds.Certificates) == 0 && metadataValue(ctx, proof.NonceMetadata) == "" {
		return creds, status.Error(codes.Unauthenticated,
			"the agent presented neither an enrollment token nor a client certificate; "+
				"create a token with `fairlead token create` and set clouddriver.auth.tokenFile. "+
				"If the agent has a certificate, a proxy is terminating TLS; set clouddriver.tls.proxied on the agent and agents.proxied on the bridge")
	}
	return creds, nil
}

// metadataValue returns the value of key in the call's metadata, or "" unless there is exactly one value.
func metadataValue(ctx context.Context, key string) string {
	md, _ := metadata.FromIncomingContext(ctx)
	if values := md.Get(key); len(values) == 1 {
		return values[0]
	}
	return ""
}

// authenticateInStream authenticates the bridge and the agent to each other with a challenge and a response. It returns
// the agent's certificate chain after the agent has proved that it has the private key.
func (s *Service) authenticateInStream(stream agentv1.AgentService_SessionServer,
	agentNonce string) ([]*x509.Certificate, error) {
	if s.cfg.InStreamAuthCertificate == nil {
		return nil, status.Error(codes.FailedPrecondition,
			"this bridge authenticates agents with mutual TLS. If a proxy terminates TLS, set agents.proxied on the bridge; "+
				"otherwise remove clouddriver.tls.proxied from the agent configuration")
	}
	nonce, err := hex.DecodeString(agentNonce)
	if err != nil || len(nonce) != proof.NonceBytes {
		return nil, status.Errorf(codes.InvalidArgument, "metadata %s: expected %d hex-encoded bytes", proof.NonceMetadata,
			proof.NonceBytes)
	}
	bridgeCert, err := s.cfg.InStreamAuthCertificate()
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	c := &linkv1.Challenge{
		Nonce:        proof.NewNonce(),
		Session:      s.cfg.BridgeName + "/" + newSecret()[:12],
		Certificates: bridgeCert.Certificate,
	}
	if c.Signature, err = proof.Sign(bridgeCert.PrivateKey, proof.Challenge(nonce, c.GetNonce(),
		c.GetSession())); err != nil {
		return nil, status.Error(codes.Internal, "sign the challenge: "+err.Error())
	}
	if err := stream.Send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Challenge{Challenge: c}}); err != nil {
		return nil, err
	}
	response, err := s.receiveProof(stream)
	if err != nil {
		return nil, err
	}
	chain, err := proof.ParseChain(response.GetCertificates())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, "identity proof: "+err.Error())
	}
	if err := proof.Verify(chain[0], proof.ChallengeResponse(nonce, c.GetNonce(), c.GetSession(),
		rootCAPin(bridgeCert)),
		response.GetSignature()); err != nil {
		return nil, status.Error(codes.Unauthenticated,
			"identity proof: "+err.Error()+
				" (not signed with the certificate's key, or signed for another session or bridge; check clouddriver.tls.pin)")
	}
	return chain, nil
}

// receiveProof waits up to proofTimeout for the agent's response to the authentication challenge. After a timeout, the
// caller ends the stream, which also ends the goroutine that reads the frame.
func (s *Service) receiveProof(stream agentv1.AgentService_SessionServer) (*linkv1.Proof, error) {
	type result struct {
		frame *linkv1.SessionUp
		err   error
	}
	got := make(chan result, 1)
	s.streamWG.Go(func() {
		frame, err := readFirstFrame(stream.Context())
		got <- result{frame, err}
	})
	select {
	case r := <-got:
		if r.err != nil {
			return nil, r.err
		}
		if r.frame.GetProof() == nil {
			return nil, status.Error(codes.InvalidArgument, "the agent requested a challenge but did not answer it")
		}
		return r.frame.GetProof(), nil
	case <-time.After(proofTimeout):
		return nil, status.Errorf(codes.DeadlineExceeded, "the agent did not answer the authentication challenge within %s", proofTimeout)
	case <-stream.Context().Done():
		return nil, stream.Context().Err()
	}
}

// authErrorToStatus converts an authentication error to the gRPC status for the agent.
func authErrorToStatus(err error) error {
	var r *identity.AuthError
	switch {
	case errors.As(err, &r) && r.MalformedRequest:
		return status.Error(codes.InvalidArgument, err.Error())
	case errors.Is(err, identity.ErrUnauthenticated):
		return status.Error(codes.Unauthenticated, err.Error())
	case errors.Is(err, identity.ErrUnavailable):
		return status.Error(codes.Unavailable, err.Error())
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Internal, err.Error())
}

// Enrol implements agentv1.AgentServiceServer. It issues a client certificate to an agent.
func (s *Service) Enrol(ctx context.Context, r *agentv1.EnrolRequest) (*agentv1.EnrolResponse, error) {
	creds, err := s.credentialsFromContext(ctx)
	if err != nil && len(r.GetCertificate()) == 0 {
		s.recordRejection(rejectedEnrollment, remoteAddr(ctx), err)
		return nil, err
	}
	enrolled, err := s.cfg.Authenticator.Enroll(ctx, identity.EnrollRequest{
		Token:               creds.Token,
		CSR:                 r.GetCsr(),
		Certificate:         r.GetCertificate(),
		PersistsCertificate: r.GetKept(),
		AgentName:           r.GetAgent(),
	})
	if err != nil {
		s.recordRejection(rejectedEnrollment, remoteAddr(ctx), err)
		return nil, authErrorToStatus(err)
	}
	s.unauthenticatedConns.markAuthenticated(ctx)
	s.cfg.Log.Info("agent enrolled", "agent", r.GetAgent(), "identity", enrolled.Identity.ID(), "remote",
		remoteAddr(ctx), "kept", r.GetKept(), "lifetime", enrolled.Lifetime.String())
	return &agentv1.EnrolResponse{
		Certificates:   enrolled.Certificates,
		LifetimeMs:     uint64(enrolled.Lifetime.Milliseconds()),
		RenewAfterMs:   uint64((enrolled.Lifetime * 2 / 3).Milliseconds()),
		NowMs:          uint64(time.Now().UnixMilli()),
		TokenRejection: enrolled.TokenRejection,
	}, nil
}

// recordRejection counts and logs a rejected request.
func (s *Service) recordRejection(kind, remote string, err error) {
	s.rejections.WithLabelValues(kind).Inc()
	s.cfg.Log.Warn("agent rejected", "what", kind, "remote", remote, "reason", err.Error())
}

func rootCAPin(c *tls.Certificate) string {
	chain, err := proof.ParseChain(c.Certificate)
	if err != nil {
		return ""
	}
	return proof.Pin(chain[len(chain)-1])
}
