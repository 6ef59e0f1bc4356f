package discovery

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/streaming/pkg/httpstream"
)

// fakeClosedPort is a port-forward session whose data stream is reset before it has been created.
type fakeClosedPort struct{ httpstream.Connection }

func (fakeClosedPort) CreateStream(headers http.Header) (httpstream.Stream, error) {
	if headers.Get(corev1.StreamType) == corev1.StreamTypeData {
		return nil, errors.New("stream reset")
	}
	return fakeErrorStream{message: strings.NewReader("connection refused")}, nil
}

type fakeErrorStream struct {
	httpstream.Stream

	message io.Reader
}

func (s fakeErrorStream) Read(p []byte) (int, error) { return s.message.Read(p) }

func (fakeErrorStream) Close() error { return nil }

func TestOpenStreams_ExplainsAnEarlyReset(t *testing.T) {
	_, err := openStreams(fakeClosedPort{}, 8082)
	if !errors.Is(err, errPortFailed) || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("got %v, want the kubelet's cause", err)
	}
}
