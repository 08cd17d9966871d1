package weir

// An Instance is an open sink as the host calls it. It refuses the calls that the contract
// forbids. Native tests call it in the same way.
type Instance struct {
	sink Sink
	role Role
	// open is the label of the open transaction, or empty.
	open string
	// failed is the label of the last transaction that an Invoke ended with failure.
	failed  string
	failure error
	// repair is shared with the sink's Setup.
	repair *bool
}

// Open reads the config into a new sink, and opens it.
func (p *Plugin) Open(setup Setup) (*Instance, Profile, error) {
	sink, err := p.create(setup.Config)
	if err != nil {
		return nil, Profile{}, err
	}
	setup.repair = new(bool)
	profile, err := sink.Open(setup)
	if err != nil {
		return nil, Profile{}, err
	}
	if profile.Target == "" {
		return nil, Profile{}, Errorf(Broken, "Open returned no Profile.Target; name the place that the sink writes to")
	}
	return &Instance{sink: sink, role: setup.Role, repair: setup.repair}, profile, nil
}

// Begin needs a writer without an open transaction.
func (in *Instance) Begin(transaction Transaction) error { return in.begin(transaction, false) }

// BeginRepair is like Begin, for a transaction that replaces a lost one.
func (in *Instance) BeginRepair(transaction Transaction) error { return in.begin(transaction, true) }

func (in *Instance) begin(transaction Transaction, repair bool) error {
	if in.role != Writer {
		return Errorf(Broken, "begin in an instance that is no writer")
	}
	if in.open != "" {
		return Errorf(Broken, "begin of %s while %s is open", transaction.Label, in.open)
	}
	*in.repair = repair
	if err := in.sink.Begin(transaction); err != nil {
		return err
	}
	in.open = transaction.Label
	return nil
}

// Invoke ends the transaction if it fails, because an unknown part of the batch was written.
func (in *Instance) Invoke(label string, batch *Batch) ([]Rejection, error) {
	return in.write(label, batch.Count, func() ([]Rejection, error) { return in.sink.Invoke(label, batch) })
}

func (in *Instance) write(label string, count int, call func() ([]Rejection, error)) ([]Rejection, error) {
	if err := in.take("invoke", label); err != nil {
		return nil, err
	}
	rejections, err := call()
	if err == nil {
		err = checkRejections(rejections, count)
	}
	if err != nil {
		in.failed, in.failure = label, err
		return nil, err
	}
	in.open = label
	return rejections, nil
}

// Precommit repeats the error of a failed Invoke.
func (in *Instance) Precommit(label string) (Prepared, error) {
	if err := in.take("precommit", label); err != nil {
		return Prepared{}, err
	}
	return in.sink.Precommit(label)
}

// Commit also works in a writer, so that a test needs only one instance.
func (in *Instance) Commit(transaction Transaction, handle []byte) (Verdict, error) {
	if in.role == Probe {
		return Unknown, Errorf(Broken, "commit in a probe")
	}
	return in.sink.Commit(transaction, handle)
}

// CommitAll commits one by one, unless the sink is a [JointCommitter].
func (in *Instance) CommitAll(all []Decided) (verdicts []Verdict, err error) {
	if joint, ok := in.sink.(JointCommitter); ok && in.role != Probe {
		return joint.CommitAll(all)
	}
	verdicts = make([]Verdict, len(all))
	for i, each := range all {
		if verdicts[i], err = in.Commit(each.Transaction, each.Handle); err != nil {
			return nil, err
		}
	}
	return verdicts, nil
}

// Abort first ends the transaction, if it is open here.
func (in *Instance) Abort(transaction Transaction) error {
	if in.role == Probe {
		return Errorf(Broken, "abort in a probe")
	}
	if in.open == transaction.Label {
		in.open = ""
	}
	return in.sink.Abort(transaction)
}

// take closes the transaction for the time of a call, so that it stays closed after a panic.
func (in *Instance) take(call, label string) error {
	switch {
	case in.open != "" && in.open == label:
		in.open = ""
		return nil
	case in.failure != nil && in.failed == label:
		return in.failure
	default:
		return Errorf(Broken, "%s of %s, which is not open", call, label)
	}
}

func checkRejections(rejections []Rejection, count int) error {
	if len(rejections) == 0 {
		return nil
	}
	seen := make([]bool, count)
	for _, rejection := range rejections {
		index := rejection.Index
		if index < 0 || index >= count {
			return Errorf(Broken, "the sink rejected index %d in a batch of %d records", index, count)
		}
		if seen[index] {
			return Errorf(Broken, "the sink rejected index %d twice", index)
		}
		seen[index] = true
	}
	return nil
}
