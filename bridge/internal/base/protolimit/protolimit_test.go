package protolimit

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestHandlerOption_LimitsCompressedRequests(t *testing.T) {
	type list = structpb.ListValue
	respond := func(context.Context, *connect.Request[list]) (*connect.Response[list], error) {
		return connect.NewResponse(&list{}), nil
	}
	handler := connect.NewUnaryHandler("/a/b", respond, HandlerOption(4<<20))
	const emptyElement = "\x0A\x00"
	objects := strings.Repeat("{},", 1e6)

	for _, c := range []struct{ codec, body, want string }{
		{"proto", strings.Repeat(emptyElement, 4e6), "resource_exhausted"},
		{"proto", strings.Repeat(emptyElement, 2e6), "too many elements"},
		{"proto", strings.Repeat(emptyElement, 3e5), "200 "},
		{"json", "[" + objects + "{}]", "too many elements"},
		{"json; charset=utf-8", "[" + objects + "{}]", "too many elements"},
		{"json", `["\"` + objects + `"]`, "200 "},
	} {
		var body bytes.Buffer
		writer := gzip.NewWriter(&body)
		_, err := writer.Write([]byte(c.body))
		must.NoError(t, errors.Join(err, writer.Close()))
		request := httptest.NewRequest(http.MethodPost, "/a/b", &body)
		request.Header.Set("Content-Type", "application/"+c.codec)
		request.Header.Set("Content-Encoding", "gzip")

		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		if got := fmt.Sprint(response.Code, " ", response.Body); !strings.Contains(got, c.want) {
			t.Errorf("%s of %d bytes: got %q, want %q", c.codec, len(c.body), got, c.want)
		}
	}
}
