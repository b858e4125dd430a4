package coordd

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"
)

const (
	plainSample = "HTTP/1.1 201 Created\r\nDate: Mon, 04 Jan 2027 12:00:00 GMT\r\nConnection: keep-alive\r\nContent-Length: 2\r\n" +
		"Coord-Node: n1\r\ncoord-cluster: c1\r\nCoord-Echo: mine\r\n\r\n{}"
	keepaliveHead = "HTTP/1.1 200 OK\r\nContent-Type: message/http\r\nCoord-Keepalive-Ms: 3000\r\nCoord-Node: outer\r\n"
)

func inChunks(parts ...string) string {
	text := "Transfer-Encoding: chunked\r\n\r\n"
	for _, part := range parts {
		text += fmt.Sprintf("%x\r\n%s\r\n", len(part), part)
	}
	return text + "0\r\n\r\n"
}

func changed(old, replacement string) string {
	return strings.Replace(plainSample, old, replacement, 1)
}

var responseSamples = []struct{ text, want string }{
	{plainSample, "201 n1 {} echoed"},
	{changed("Coord-Echo: mine\r\n", ""), "201 n1 {}"},
	{changed("mine", "other"), "misdirected"},
	{changed("mine", "mine\r\nCoord-Echo: other"), "misdirected"},
	{changed("keep-alive", "Close"), "201 n1 {} echoed closes"},
	{changed("Content-Length: 2\r\n", ""), "201 n1 {} echoed closes"},
	{changed("Length: 2", "Length: 2\r\nContent-Length: 3"), "broken"},
	{changed("Length: 2", "Length: 99999999999"), "broken"},
	{changed("Date: ", "Cookie: "+strings.Repeat("x", 5000)), "201 n1 {} echoed"},
	{"HTTP/1.1 100 Continue\r\n\r\n" + plainSample, "201 n1 {} echoed"},
	{"HTTP/1.0 502 Bad Gateway\nContent-Length:1\n\nx", "502  x closes"},
	{"HTTP/1.1 304 Not Modified\r\nContent-Length: 7\r\nCoord-Node: n1\r\n\r\n", "304 n1 "},
	{"HTTP/1.1 200 OK\r\nCoord-Node: n1\r\n" + inChunks("{", "}"), "200 n1 {}"},
	{"SSH-2.0\r\n", "broken"},
	{keepaliveHead + inChunks("\n", "\n", plainSample), "201 n1 {} echoed"},
	{keepaliveHead + inChunks("\n", "HTTP/1.1 204 No Content\r\nCoord-Node: n1\r\n\r\n"), "204 n1 "},
	{keepaliveHead + fmt.Sprintf("Content-Length: %d\r\n\r\n\n", len(plainSample)+1) + plainSample, "201 n1 {} echoed"},
	{keepaliveHead + "\r\n\n\n" + plainSample, "201 n1 {} echoed closes"},
	{keepaliveHead + inChunks("\n", plainSample, "more"), "201 n1 {} echoed closes"},
	{keepaliveHead + strings.TrimSuffix(inChunks("\n", plainSample), "0\r\n\r\n"), "201 n1 {} echoed closes"},
	{keepaliveHead + "Coord-Echo: other\r\n" + inChunks("\n", plainSample), "misdirected"},
	{keepaliveHead + inChunks("\n", changed("mine", "other")), "misdirected"},
	{keepaliveHead + inChunks("\n", "\n"), "broken"},
	{keepaliveHead + inChunks("\n", "{}"), "broken"},
	{keepaliveHead + inChunks("\n", changed("{}", "{")), "broken"},
	{keepaliveHead + inChunks("\n", changed("Content-Length: 2\r\n", "")), "broken"},
	{keepaliveHead + inChunks("\n", keepaliveHead+"Content-Length: 0\r\n\r\n"), "broken"},
}

type sourceWithoutDeadlines struct{ io.Reader }

func (sourceWithoutDeadlines) SetReadDeadline(time.Time) error { return nil }

func describeResponse(from io.Reader) string {
	r := newResponseReader(sourceWithoutDeadlines{from})
	r.current.Store(&transfer{echo: []byte("mine"), crowd: new(crowd), hasHead: new(atomic.Bool)})
	o := r.next()
	if o.err == errMisdirected {
		return "misdirected"
	} else if o.err != nil {
		return "broken"
	}
	word := func(set bool, text string) string { return map[bool]string{true: text}[set] }
	return fmt.Sprintf("%d %s %s", o.status, o.header.Get("Coord-Node"), o.body) + word(o.echoed, " echoed") + word(o.closes, " closes")
}

func TestResponsesInEveryFraming(t *testing.T) {
	for _, each := range responseSamples {
		for _, from := range []io.Reader{strings.NewReader(each.text), iotest.OneByteReader(strings.NewReader(each.text))} {
			if got := describeResponse(from); got != each.want {
				t.Errorf("%.300q: got %q", each.text, got)
			}
		}
	}
	if got := describeResponse(strings.NewReader(plainSample + plainSample)); got != "201 n1 {} echoed closes" {
		t.Errorf("with a surplus response: got %q", got)
	}
	if got := describeResponse(strings.NewReader(changed("Date: ", "A: "+strings.Repeat("x", 2*headLimit)))); got != "broken" {
		t.Errorf("with an endless head: got %q", got)
	}
}

func TestATruncatedResponseIsNoResponse(t *testing.T) {
	for _, whole := range []string{plainSample, keepaliveHead + "\r\n\n" + plainSample} {
		for size := range whole {
			if got := describeResponse(strings.NewReader(whole[:size])); got != "broken" {
				t.Errorf("%q: got %q", whole[:size], got)
			}
		}
	}
}

// compareParsers requires that net/http reads a head in the same way if the plain parser accepts it.
func compareParsers(t *testing.T, parser *plainParser, data []byte) (accepted bool) {
	describeResponse(bytes.NewReader(data)) // It must not panic or hang.
	got, size := parser.parse(data)
	if size == 0 {
		return false
	}
	rest := bufio.NewReader(bytes.NewReader(data))
	response, err := http.ReadResponse(rest, nil)
	if err != nil {
		t.Fatalf("%q: net/http rejects it: %v", data, err)
	}
	want := headOf(response)
	if response.Body == http.NoBody {
		want.length = 0
	}
	got.echo, want.echo = append([]byte{}, got.echo...), append([]byte{}, want.echo...)
	if body, _ := io.ReadAll(rest); !reflect.DeepEqual(got, want) || len(body) != len(data)-size {
		t.Fatalf("%q: got %+v, but net/http reads %+v", data, got, want)
	}
	return true
}

func TestThePlainParserAgreesWithNetHTTP(t *testing.T) {
	random, accepted := rand.New(rand.NewSource(1)), 0
	pieces := []string{
		"", " ", "\t", "\r", "\n", "\r\n", ":", "0", "9", "-", "+", "@", "\x00", "\xff", "\r\nContent-Length: 2", "\r\nRetry-After: 1",
		"\r\nTransfer-Encoding: chunked", "\r\nConnection: close", "\r\nCOORD-NODE: n2", "\r\nCoord-Echo: x", "\r\nTrailer: A",
	}
	var parser plainParser
	for i := 0; i < 10_000; i++ {
		data := []byte(plainSample)
		for changes := random.Intn(3); changes >= 0; changes-- {
			at := random.Intn(len(data))
			data = slices.Replace(data, at, at+random.Intn(2), []byte(pieces[random.Intn(len(pieces))])...)
		}
		if compareParsers(t, &parser, data) {
			accepted++
		}
	}
	if accepted < 500 {
		t.Fatalf("the plain parser accepted only %d heads", accepted)
	}
}

// Run it with: go test -run '^$' -fuzz Responses -fuzzminimizetime 0
func FuzzResponses(f *testing.F) {
	for _, each := range responseSamples {
		f.Add([]byte(each.text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var parser plainParser
		compareParsers(t, &parser, []byte(plainSample))
		compareParsers(t, &parser, data)
	})
}
