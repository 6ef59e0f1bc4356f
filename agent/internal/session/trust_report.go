package session

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

// maxReportedPins keeps the agent's description within the size that a bridge stores. An agent that trusts more CAs,
// such as a bundle of public CAs, reports none.
const maxReportedPins = 64

// trustReporter reports the agent's trusted CAs to the bridge, so that a CA rotation does not lock out the agent.
// Each connection has its own trustReporter.
type trustReporter struct {
	trust     TLSTrust
	plaintext bool
	// helloPins are the pins in the connection's Hello. changed is true once the pins have differed from helloPins.
	helloPins []string
	changed   bool
}

// addPins adds the trusted pins to an outgoing Hello. It also adds them to every heartbeat after they have changed. The
// agent does not reconnect to report a change, because it could not connect again if the new pins are wrong.
func (r *trustReporter) addPins(frame *linkv1.SessionUp) {
	switch f := frame.GetFrame().(type) {
	case *linkv1.SessionUp_Hello:
		r.helloPins = r.trustedPins()
		f.Hello.Agent = proto.CloneOf(f.Hello.GetAgent()) // All connections share the original.
		f.Hello.Agent.TrustedPins = r.helloPins
	case *linkv1.SessionUp_Heartbeat:
		pins := r.trustedPins()
		if r.changed = r.changed || !slices.Equal(pins, r.helloPins); r.changed {
			f.Heartbeat = &linkv1.Heartbeat{Number: f.Heartbeat.GetNumber(), Agent: &linkv1.Agent{TrustedPins: pins}}
		}
	}
}

// trustedPins returns the pins of the CAs that the next connection accepts from a bridge, or nil if they are unknown.
func (r *trustReporter) trustedPins() []string {
	var pins []string
	switch {
	case r.trust.CAPin != "":
		// If a proxy terminates TLS, CAFile verifies only the proxy.
		pins = proof.Pins(r.trust.pin())
	case r.plaintext:
		pins = []string{proof.AnyPin}
	case r.trust.CAFile != "":
		pins = readCAPins(r.trust.CAFile)
	}
	if len(pins) > maxReportedPins {
		return nil
	}
	return pins
}

// readCAPins returns the pins of the certificates in a PEM file, or nil if the file is unreadable. Like
// x509.CertPool.AppendCertsFromPEM, it skips invalid blocks and blocks with headers.
func readCAPins(file string) (pins []string) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	for block, rest := pem.Decode(content); block != nil &&
		len(pins) <= maxReportedPins; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" || len(block.Headers) > 0 {
			continue
		}
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			pins = append(pins, proof.Pin(certificate))
		}
	}
	return pins
}
