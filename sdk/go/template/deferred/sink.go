// A deferred sink: each part has its own file, KEY.jsonl, so a repeat changes nothing.
package main

import "weir"

var plugin = weir.Deferred[Sink](weir.About{
	Name:    "my-sink",
	Summary: "Writes each part to a file that is named after its key.",
	Needs:   []weir.Need{weir.NeedFolder("It writes the parts to files.")},
})

func init() { weir.Export(plugin) }

// The host never runs main.
func main() {}

// Sink gets its config from Folder.
type Sink struct {
	Folder
	lines []byte
}

// Open sets the most records in a part.
func (s *Sink) Open(setup weir.Setup) (weir.Profile, error) {
	profile, err := s.Folder.Open(setup)
	profile.MaxBatchRecords = 1000
	return profile, err
}

// Send stores the whole part durably under its key. A repeat must give the same bytes.
func (s *Sink) Send(key string, part *weir.Part) error {
	s.lines = s.lines[:0]
	for i, value := range part.Values() {
		if reason := WhyNoLine(value); reason != "" {
			return weir.Errorf(weir.BadData, "record %s: %s", part.ID(i), reason)
		}
		s.lines = append(append(s.lines, value...), '\n')
	}
	if err := s.Replace(key+".jsonl", s.lines); err != nil {
		return err
	}
	return s.sync()
}
