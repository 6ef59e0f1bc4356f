package session

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

const (
	// proofTime bounds the challenge and its answer.
	proofTimeout = 20 * time.Second
	// enrolTime bounds an enrolment.
	enrollTimeout = 20 * time.Second
	// renewPause is how long to wait after a renewal that failed; certificates are renewed hours before they expire.
	renewRetryDelay = time.Minute
	// tokenLook is how often it is looked whether the agent was given another enrolment token.
	tokenPollInterval = 5 * time.Second
	// longestOperation is how long operations under way may keep a session that is of a former token.
	tokenChangeDrainTimeout = 10 * time.Minute
	// skewNoticed is a difference of clocks that is worth a line in the log; what certificates stand is more.
	maxClockSkew = 5 * time.Minute
)

// shown is what a connection shows of the agent.
type connCredentials struct {
	// certificate is shown in TLS, or proven inside the stream; nil: none.
	certificate *tls.Certificate
	// token of a service account, or of an agent where certificates cannot be used; bare is one for a bridge of a
	// version that knows it as "authorization" only.
	token, legacyToken string
	// nonce asks for a challenge; nil: TLS proves the certificate.
	nonce []byte
}

// proves tells whether certificates are proven inside the stream. Without TLS and a pin nothing tells the agent to whom
// it speaks: it shows its token then, as somebody chose explicitly.
func (s *Session) usesInStreamProof() bool {
	return s.cfg.Trust.Proxied || s.cfg.Plaintext && s.cfg.Trust.Pin != ""
}

func (s *Session) enrollmentToken() (string, error) {
	token, err := s.cfg.Token()
	if err != nil {
		return "", fmt.Errorf("enrollment token: %w", err)
	}
	return token, nil
}

// show gets what the next connection shows; it enrols if that is due.
func (s *Session) credentialsForConnection(ctx context.Context, address string) (connCredentials, error) {
	var creds connCredentials
	var err error
	switch {
	case s.cfg.ServiceAccountToken != nil:
		creds.token, err = s.cfg.ServiceAccountToken()
		return creds, err
	case s.cfg.ClientCert != nil:
		creds.certificate = s.cfg.ClientCert.Get()
	case s.cfg.Plaintext && s.cfg.Trust.Pin == "":
		creds.token, err = s.enrollmentToken()
	default:
		creds.certificate, err = s.ensureCertificate(ctx, address)
	}
	if creds.token != "" && s.cfg.Bearer == nil {
		creds.token, creds.legacyToken = "", creds.token
	}
	if err != nil {
		return creds, err
	}
	if creds.certificate != nil && s.usesInStreamProof() {
		creds.nonce = proof.NewNonce()
	}
	return creds, nil
}

// metadata adds what is shown to a call.
func (creds connCredentials) appendMetadata(ctx context.Context) context.Context {
	if creds.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, proof.TokenMetadata, creds.token)
	}
	if creds.legacyToken != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+creds.legacyToken)
	}
	if creds.nonce != nil {
		ctx = metadata.AppendToOutgoingContext(ctx, proof.NonceMetadata, hex.EncodeToString(creds.nonce))
	}
	return ctx
}

// enrolled returns the certificate that the agent has for its token. While the next one cannot be had, the present one
// is used for as long as it is good.
func (s *Session) ensureCertificate(ctx context.Context, address string) (*tls.Certificate, error) {
	if err := s.cfg.Credential.Load(ctx); err != nil {
		return nil, err
	}
	current, due := s.cfg.Credential.Certificate(time.Now())
	if !due && !s.hasTokenChanged() {
		return current, nil
	}
	err := s.enroll(ctx, address)
	if current == nil {
		if current, _ = s.cfg.Credential.Certificate(time.Now()); current == nil && err == nil {
			err = errors.New("the certificate that the bridge issued has already expired")
		}
	} else if err != nil {
		s.cfg.Log.Warn("cannot renew the agent certificate; the current certificate is still valid", "reason", explainError(err))
		err = nil
	}
	if err != nil {
		return nil, errors.New(explainError(err))
	}
	if next, _ := s.cfg.Credential.Certificate(time.Now()); next != nil {
		current = next
	}
	return current, nil
}

// hasOtherToken tells whether the enrolment token is another than the certificate was given for: it may allow other
// accounts. One that cannot be read is none.
func (s *Session) hasTokenChanged() bool {
	token, err := s.cfg.Token()
	return err == nil && token != "" && !s.cfg.Credential.MatchesToken(token)
}

// enrol asks for the agent's certificate, or for the next one.
func (s *Session) enroll(ctx context.Context, address string) error {
	request, previous, err := s.cfg.Credential.CreateCSR(ctx)
	if err != nil {
		return err
	}
	token, err := s.enrollmentToken()
	if err != nil {
		return err
	}
	conn, err := s.dialer.dial(address, nil)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	start := time.Now()
	response, err := agentv1.NewAgentServiceClient(conn).Enrol(connCredentials{token: token}.appendMetadata(ctx),
		&agentv1.EnrolRequest{
			Csr:         request,
			Certificate: previous,
			Kept:        s.cfg.Credential.IsPersistent(),
			Agent:       s.cfg.Agent.GetName(),
		})
	if err != nil {
		// a wrong token says nothing against the certificate that another one gave
		if s.handleAuthError(err) && s.cfg.Credential.MatchesToken(token) {
			s.cfg.Credential.DropCertificate()
		}
		return err
	}
	s.warnOnClockSkew(start, response.GetNowMs())
	lifetime, renewAfter := time.Duration(response.GetLifetimeMs())*time.Millisecond,
		time.Duration(response.GetRenewAfterMs())*time.Millisecond
	if err := s.cfg.Credential.SetCertificate(ctx, time.Now(), token, response.GetCertificates(), lifetime,
		renewAfter); err != nil {
		return err
	}
	s.cfg.Log.Info("enrolled", "lifetime", lifetime.String(), "kept", s.cfg.Credential.IsPersistent())
	return nil
}

// compareClocks says when this machine's clock and the bridge's differ by much: certificates and tokens go by it.
func (s *Session) warnOnClockSkew(start time.Time, bridgeNowMs uint64) {
	now := time.Now()
	localTime := start.Add(now.Sub(start) / 2)
	if skew := time.UnixMilli(int64(bridgeNowMs)).Sub(localTime); bridgeNowMs != 0 && skew.Abs() > maxClockSkew {
		// The bridge read its clock at some time during the call, so the seconds are not known.
		s.cfg.Log.Warn("clock skew between agent and bridge; certificates are rejected if the skew exceeds a few hours, "+
			"so synchronize the clocks with NTP",
			"here", localTime.UTC().Format(time.RFC3339), "bridge_ahead", skew.Round(time.Minute).String())
	}
}

// reject forgets what was shown and not taken, so that the next try shows something newer: bridges may have another CA
// than the one that made the certificate.
func (s *Session) dropRejectedCredentials(err error) {
	if s.handleAuthError(err) {
		s.cfg.Credential.DropCertificate()
	}
}

// forget tells whether it was refused who the agent is. What is for others on the way is asked for anew then.
func (s *Session) handleAuthError(err error) bool {
	if code := status.Code(err); code != codes.Unauthenticated && code != codes.PermissionDenied {
		return false
	}
	if s.cfg.Bearer != nil {
		s.cfg.Bearer.Invalidate()
	}
	return true
}

// prove answers the bridge's challenge on a session's stream, and makes sure that it is a bridge that asks.
func (s *Session) answerChallenge(stream agentv1.AgentService_SessionClient, creds connCredentials) error {
	frame, err := stream.Recv()
	if err != nil {
		return err
	}
	c := frame.GetChallenge()
	if c == nil {
		return errors.New("the bridge did not send the requested authentication challenge")
	}
	chain, err := proof.ParseChain(c.GetCertificates())
	if err != nil {
		return fmt.Errorf("authentication challenge from the bridge: %w", err)
	}
	// By name it could be any of several bridges: the pin decides.
	now := s.cfg.Trust.now()
	if err := proof.VerifyPinned(chain, s.cfg.Trust.Pin, "", now); err != nil {
		return explainClockSkew(err, chain[0], now)
	}
	if err := proof.Verify(chain[0], proof.Challenge(creds.nonce, c.GetNonce(), c.GetSession()),
		c.GetSignature()); err != nil {
		return fmt.Errorf("authentication challenge from the bridge: %w", err)
	}
	response := proof.Answer(creds.nonce, c.GetNonce(), c.GetSession(), proof.Pinned(chain, s.cfg.Trust.Pin))
	signature, err := proof.Sign(creds.certificate.PrivateKey, response)
	if err != nil {
		return err
	}
	return stream.Send(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{Certificates: creds.certificate.Certificate,
			Signature: signature}}})
}

// keepRenewed asks for the next certificate in time, as long as the connection lives. One for another token ends the
// connection, for the session is still what the former token allowed; but only when nothing is under way, because the
// bridge takes the agent for another process then.
func (c *connection) runRenewLoop(address string) {
	s := c.session
	// when the certificate became another token's; when a try may follow one that failed
	var switchedAt, nextAttemptAt time.Time
	for idlePolls := 0; ; {
		now, tokenChanged := time.Now(), s.hasTokenChanged()
		if (tokenChanged || !now.Before(s.cfg.Credential.RenewAt())) && !now.Before(nextAttemptAt) {
			nextAttemptAt = now.Add(renewRetryDelay)
			if err := s.enroll(c.ctx, address); err != nil && c.ctx.Err() == nil {
				s.cfg.Log.Warn("cannot renew the agent certificate; retrying", "reason", explainError(err))
			}
			if tokenChanged && !s.hasTokenChanged() {
				switchedAt = now
			}
		}
		if idlePolls++; len(s.Operations()) > 0 {
			idlePolls = 0
		}
		// What has just ended may still be on its way to the bridge.
		if !switchedAt.IsZero() && (idlePolls > 1 || now.Sub(switchedAt) > tokenChangeDrainTimeout) {
			c.fail(errors.New("the enrollment token has changed"))
			return
		}
		select {
		case <-c.ctx.Done():
			return
		case <-time.After(tokenPollInterval):
		}
	}
}

// bearer shows a token to what stands between agent and bridge, with each call.
type bearerCredentials struct {
	source    Bearer
	plaintext bool
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (b bearerCredentials) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	token, err := b.source.Token(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return map[string]string{"authorization": "Bearer " + token}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (b bearerCredentials) RequireTransportSecurity() bool { return !b.plaintext }
