package session

import (
	"crypto/tls"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/fairlead/fairlead/proto/link"
)

// dialer makes connections.
type dialer struct {
	cfg Config
}

func newDialer(cfg Config) (*dialer, error) {
	if !cfg.Plaintext {
		if _, err := cfg.Trust.TLSConfig(cfg.Address, nil); err != nil {
			return nil, err
		}
	}
	return &dialer{cfg: cfg}, nil
}

// dial prepares a connection; certificate is the agent's in TLS, nil: none.
func (d *dialer) dial(address string, certificate *tls.Certificate) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if !d.cfg.Plaintext {
		cfg, err := d.cfg.Trust.TLSConfig(address, func() *tls.Certificate { return certificate })
		if err != nil {
			return nil, err
		}
		transport = credentials.NewTLS(cfg)
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(link.MaxFrameBytes),
			grpc.MaxCallSendMsgSize(link.MaxFrameBytes)),
		grpc.WithDisableServiceConfig(),
		grpc.WithUserAgent("fairlead-agent/" + d.cfg.Agent.GetVersion()),
		// Windows that find their size by themselves ping after each small frame that comes: more bytes than the
		// digests and verdicts of a restart.
		grpc.WithStaticStreamWindowSize(flowControlWindowBytes), grpc.WithStaticConnWindowSize(flowControlWindowBytes),
	}
	if d.cfg.Bearer != nil {
		options = append(options, grpc.WithPerRPCCredentials(bearerCredentials{d.cfg.Bearer, d.cfg.Plaintext}))
	}
	if d.cfg.NoProxy {
		options = append(options, grpc.WithNoProxy())
	}
	return grpc.NewClient(address, options...)
}

// window is how much a bridge may send before it was read: the input of an operation or a page of wanted keys, on a way
// of 100 ms ten times a second.
const flowControlWindowBytes = 1 << 20
