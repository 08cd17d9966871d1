package weir

// A plugin cannot read the machine's time zones, so time.LoadLocation needs a copy.
import _ "time/tzdata"
