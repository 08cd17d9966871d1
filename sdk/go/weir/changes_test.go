package weir_test

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"weir"
	"weir/weirtest"
)

// What the last sinks were called with.
var (
	changeCalls []string
	lastChange  weir.Change
)

type copier struct {
	Rejects []int `json:",omitzero"`
}

func (*copier) Open(weir.Setup) (weir.Profile, error) { return weir.Profile{Target: "memory"}, nil }

func (c *copier) Upsert(changes []weir.Change) ([]weir.Rejection, error) {
	return c.call("upsert", changes), nil
}

func (c *copier) Delete(changes []weir.Change) ([]weir.Rejection, error) {
	return c.call("delete", changes), nil
}

func (c *copier) call(line string, changes []weir.Change) (rejections []weir.Rejection) {
	for i, change := range changes {
		line, lastChange = line+" "+change.KeyText, change
		if change.Version != nil {
			line += fmt.Sprint("@", *change.Version)
		}
		line += "=" + change.JSON
		if strings.Contains(change.JSON, "bad") {
			rejections = append(rejections, weir.Rejection{Index: i, Reason: "no"})
		}
	}
	for _, index := range c.Rejects {
		rejections = append(rejections, weir.Rejection{Index: index})
	}
	changeCalls = append(changeCalls, line)
	return rejections
}

type versionedCopier struct{ copier }

func (*versionedCopier) ComparesVersions() {}

var (
	plainChanges     = weir.Changes[copier](weir.About{Name: "copier"})
	versionedChanges = weir.Changes[versionedCopier](weir.About{Name: "copier"})
)

// sdk/tests/README.md describes the fields.
type changesCase struct {
	Name, Unordered, Refused string
	Types, Calls, Rejected   []string
	LaterTypes               []string `json:"later_types"`
	Config                   json.RawMessage
	Versions, CSV, Replay    bool
	Records                  []*string
}

func (c changesCase) run(t *testing.T) (rejected []string, err error) {
	weirtest.Types(t, c.Types...)
	plugin, setup := plainChanges, weirtest.Setup(t, c.Config)
	setup.Unordered, setup.Replay = c.Unordered, c.Replay
	if c.CSV {
		setup.Format = weir.CSV
	}
	if c.Versions {
		plugin = versionedChanges
	}
	sink, _, err := plugin.Open(setup)
	if err != nil {
		return nil, err
	}
	records := make([]weirtest.Record, len(c.Records))
	for i, record := range c.Records {
		if record != nil {
			records[i].Value = []byte(*record)
		}
	}
	if err := sink.Begin(weir.Transaction{Label: "one"}); err != nil {
		return nil, err
	}
	rejections, err := sink.Invoke("one", weirtest.Records(records...))
	if err == nil && c.LaterTypes != nil {
		weirtest.Types(t, c.LaterTypes...)
		_, err = sink.Invoke("one", weirtest.Records(records...))
	}
	for _, rejection := range rejections {
		rejected = append(rejected, fmt.Sprint(rejection.Index, " ", rejection.Reason))
	}
	return rejected, err
}

func TestTheChangesOfAllSDKs(t *testing.T) {
	var cases []changesCase
	text, err := os.ReadFile("../../tests/changes.json")
	if err != nil || json.Unmarshal(text, &cases) != nil || len(cases) == 0 {
		t.Fatal("cannot read the cases: ", err)
	}
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			changeCalls = nil
			rejected, err := c.run(t)
			if c.Refused != "" {
				weirtest.WantError(t, err, weir.Refused)
			}
			if err != nil && (c.Refused == "" || !strings.Contains(err.Error(), c.Refused)) {
				t.Fatal(err)
			}
			if !slices.Equal(rejected, c.Rejected) || !slices.Equal(changeCalls, c.Calls) {
				t.Fatalf("got the calls %q, and the rejections %q", changeCalls, rejected)
			}
		})
	}
}

func TestTheValuesOfAChangeHaveTheirTypes(t *testing.T) {
	weirtest.Types(t, "id: long key", "d: double", "m: decimal", "inf: float")
	weirtest.Open(t, plainChanges, nil).Deliver("one", weirtest.Batch(`{"id":"9007199254740993","d":1,"m":0.10,"inf":"-Infinity",`+
		`"any":{"a":[9007199254740993,0.5,18446744073709551615,true,null,"\ud83d\ude00\\ud83d"]}}`))
	id := int64(1<<53 + 1)
	items := []any{id, 0.5, "18446744073709551615", true, nil, `😀\ud83d`}
	row := map[string]any{"id": id, "d": 1.0, "m": "0.10", "inf": math.Inf(-1), "any": map[string]any{"a": items}}
	if !reflect.DeepEqual(lastChange.Row, row) || !reflect.DeepEqual(lastChange.Key, map[string]any{"id": id}) {
		t.Fatalf("got %#v", lastChange)
	}
}

func TestAWrongIndexOfAChangeIsABug(t *testing.T) {
	for _, config := range []string{`{"rejects":[1]}`, `{"rejects":[0,0]}`} {
		record := `{"id":1}`
		_, err := changesCase{Types: []string{"id: long key"}, Config: []byte(config), Records: []*string{&record, &record}}.run(t)
		weirtest.WantError(t, err, weir.Broken)
	}
}

func TestACommitterOfChangesNeedsNoTypesAndLetsLateRequestsPass(t *testing.T) {
	start, setup := time.Now(), weirtest.Setup(t, nil)
	setup.Role, setup.CallLimit = weir.Committer, 100*time.Millisecond
	sink := weirtest.OpenWith(t, plainChanges, setup)
	err := sink.Abort(weir.Transaction{Label: "one"})
	if waited := time.Since(start); err != nil || waited < 50*time.Millisecond || sink.Profile.Settle != time.Second || !sink.Profile.Gaps {
		t.Fatalf("got %v after %v, with %+v", err, waited, sink.Profile)
	}
}

func TestOnlyASinkThatComparesVersionsOffersThemAndAReplay(t *testing.T) {
	for plugin, want := range map[*weir.Plugin]bool{plainChanges: false, versionedChanges: true} {
		var schema struct {
			Properties map[string]any
			Replay     bool `json:"x-weir-checks-replay"`
		}
		err := json.Unmarshal([]byte(plugin.Describe().ConfigSchema), &schema)
		has := func(key string) bool { return schema.Properties[key] != nil }
		if err != nil || !has("rejects") || !has("deleted") || has("version") != want || schema.Replay != want {
			t.Fatalf("got %s", plugin.Describe().ConfigSchema)
		}
	}
}
