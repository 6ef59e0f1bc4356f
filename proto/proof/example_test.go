package proof_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/proto/proof"
)

// A bridge authenticates by signing both nonces and the session name. The signature is not valid for any other session.
func Example() {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		fmt.Println(err)
		return
	}
	certificate := &x509.Certificate{PublicKey: public} // the bridge's certificate, as the agent received it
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
