package certfile_test

import (
	"crypto/tls"
	"fmt"

	"github.com/fairlead/fairlead/proto/certfile"
)

// A server gets its certificate on each handshake, so that a renewal needs no restart.
func Example() {
	pair, err := certfile.Open(certfile.Files{Certificate: "testdata/none.crt", Key: "testdata/none.key"})
	if err != nil {
		fmt.Println("the server does not start without a certificate")
		return
	}
	_ = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.Get(), nil }}
	// Output: the server does not start without a certificate
}
