package config

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
)

type login struct {
	User string `doc:"Who \"logs\" in." advice:"write a name"`
}

type everything struct {
	login
	Mode    string        `enum:"fast,safe" default:"safe"`
	Port    uint16        `json:"tcp_port" min:"1" default:"6379"`
	Timeout time.Duration `default:"1m 30s"`
	Retry   struct {
		Factor float64 `default:"1.5" max:"10"`
	}
	Peer    *netip.Addr
	Tags    []string        `json:",omitempty"`
	Limits  map[string]int8 `json:",omitzero"`
	Extra   any             `json:",omitzero"`
	Skipped func()          `json:"-"`
	private chan int
}

func shapeFor[T any](t *testing.T) *Shape {
	t.Helper()
	shape, err := ShapeOf(reflect.TypeFor[T]())
	if err != nil {
		t.Fatal(err)
	}
	return shape
}

func TestTheSchemaHasTheFieldsInTheirOrder(t *testing.T) {
	want := `{"$schema":"https://json-schema.org/draft/2020-12/schema","type":"object","properties":{` +
		`"user":{"type":"string","description":"Who \"logs\" in.","x-weir-write":"write a name"},` +
		`"mode":{"type":"string","enum":["fast","safe"],"default":"safe"},` +
		`"tcp_port":{"type":"integer","minimum":1,"maximum":65535,"default":6379},` +
		`"timeout":{"type":"string","default":"1m 30s"},` +
		`"retry":{"type":"object","properties":{"factor":{"type":"number","maximum":10,"default":1.5}},"additionalProperties":false},` +
		`"peer":{"type":"string"},"tags":{"type":"array","items":{"type":"string"}},` +
		`"limits":{"type":"object","additionalProperties":{"type":"integer","minimum":-128,"maximum":127}},"extra":{}` +
		`},"required":["user"],"additionalProperties":false}`
	if got := shapeFor[everything](t).Schema(); got != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}
}

func TestValuesReplaceTheDefaults(t *testing.T) {
	defaults := everything{login: login{"me"}, Mode: "safe", Port: 6379, Timeout: 90 * time.Second, private: nil}
	defaults.Retry.Factor = 1.5
	given := everything{
		Mode: "fast", Port: 1, Peer: new(netip.IPv6Loopback()), Tags: []string{"a"}, Limits: map[string]int8{"b": -1}, Extra: true,
	}
	for config, want := range map[string]everything{
		`{"user":"me"}`: defaults,
		`{"user":"","mode":"fast","tcp_port":1,"timeout":"0s","retry":{"factor":0},"peer":"::1","tags":["a"],` +
			`"limits":{"b":-1},"extra":true}`: given,
	} {
		var got everything
		if err := shapeFor[everything](t).Decode(config, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v and the error %v, want %+v", config, got, err, want)
		}
	}
}

func TestAnErrorNamesTheKeyAndNotTheValue(t *testing.T) {
	for members, want := range map[string]string{
		`"User":"secret"`:                   "`config` has the unknown key `User`; remove it",
		`"mode":"fast"`:                     "`config` lacks the key `user`; add it",
		`"user":null`:                       "`config.user` takes a text",
		`"user":"","mode":"secret"`:         "`config.mode` takes one of: fast, safe",
		`"user":"","tcp_port":0`:            "`config.tcp_port` must be at least 1",
		`"user":"","tcp_port":1.5`:          "`config.tcp_port` takes a whole number",
		`"user":"","timeout":"secret"`:      "`config.timeout` takes a time such as `500ms`, `30s` or `1h 30m`",
		`"user":"","retry":{"factor":10.5}`: "`config.retry.factor` must be at most 10",
		`"user":"","retry":"secret"`:        "`config.retry` takes a mapping",
		`"user":"","tags":"secret"`:         "`config.tags` takes a list",
		`"user":"","tags":["secret",1]`:     "`config.tags[1]` takes a text",
		`"user":"","limits":{"a":128}`:      "`config.limits.a` must be at most 127",
	} {
		if err := shapeFor[everything](t).Decode("{"+members+"}", new(everything)); err == nil || err.Error() != want {
			t.Errorf("%s: got %v, want %s", members, err, want)
		}
	}
}

type tree struct{ Children []tree }

func TestAFieldThatCannotBeAKeyIsExplained(t *testing.T) {
	for want, sink := range map[string]any{
		"must be a struct":   0,
		"unexport the field": struct{ Done chan int }{},
		"contains itself":    tree{},
		"have the key `user`": struct {
			login
			User string
		}{},
		"`default` takes a whole number": struct {
			Size int `default:"many"`
		}{},
		"the tag min needs a number": struct {
			Name string `min:"1"`
		}{},
		"the tag enum needs": struct {
			Size int `enum:"1,2"`
		}{},
	} {
		if _, err := ShapeOf(reflect.TypeOf(sink)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %s", err, want)
		}
	}
}

func TestKeysAreInSnakeCase(t *testing.T) {
	for name, want := range map[string]string{
		"URL": "url", "URLs": "urls", "CAFile": "ca_file", "MaxBatchBytes": "max_batch_bytes", "UserID": "user_id", "S3Bucket": "s3_bucket",
	} {
		if got := snakeCase(name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
