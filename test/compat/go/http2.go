package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"

	"golang.org/x/net/http2"
)

// emptyMessage is an empty gRPC message with its prefix, the request of Maintenance.Status.
var emptyMessage = make([]byte, 5)

// checkHeaderTable makes calls with several sizes of the client's HPACK dynamic table.
func checkHeaderTable(ctx context.Context, c *cluster) error {
	for _, bytesMax := range []uint32{1, 1024, 4096, 65536} {
		transport := &http2.Transport{
			AllowHTTP:                 true,
			MaxDecoderHeaderTableSize: bytesMax,
			DialTLSContext: func(ctx context.Context, network, address string, _ *tls.Config) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, address)
			},
		}
		defer transport.CloseIdleConnections()
		for call := range 3 {
			if err := callStatus(ctx, transport, c.endpoints[0]); err != nil {
				return fmt.Errorf("call %d with a table of %d bytes: %w", call, bytesMax, err)
			}
		}
	}
	return nil
}

func callStatus(ctx context.Context, transport *http2.Transport, endpoint string) error {
	url := endpoint + "/etcdserverpb.Maintenance/Status"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(emptyMessage))
	if err != nil {
		return err
	}
	request.Header.Set("content-type", "application/grpc")
	request.Header.Set("te", "trailers")
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err
	}
	if status := response.Trailer.Get("grpc-status"); status != "0" {
		return fmt.Errorf("status %q", status)
	}
	return nil
}
