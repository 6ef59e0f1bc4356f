package proof_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/proto/proof"
)

// A bridge proves its certificate with a signature over both nonces and the session. What was signed for one session is
// worth nothing in another.
func Example() {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		fmt.Println(err)
		return
	}
	certificate := &x509.Certificate{PublicKey: public} // the bridge's, as the agent got it
	agentNonce, bridgeNonce := proof.NewNonce(), proof.NewNonce()

	signature, err := proof.Sign(private, proof.Challenge(agentNonce, bridgeNonce, "session-1"))
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(proof.Verify(certificate, proof.Challenge(agentNonce, bridgeNonce, "session-1"), signature))
	err = proof.Verify(certificate, proof.Challenge(agentNonce, bridgeNonce, "session-2"), signature)
	fmt.Println(errors.Is(err, proof.ErrSignature))
	// Output:
	// <nil>
	// true
}
