//! The error codes of steps.

weir_protocol::codes! {
    /// A step cannot process a record. The step's program failed, a window cannot parse a time or a
    /// number in the record, or the step's output is too large.
    STEP_REJECTED = "step-rejected", User, Never, "A step cannot process a record.",
        "Correct the step or the record. To keep the pipeline running and collect such records, add a `dead_letter` sink.";

    /// A step cannot work with the format or the columns of its input. Plain `weir check` does not
    /// read CSV headers, so use `weir check --connect` to find a column that the source does not
    /// have.
    STEP_INPUT = "step-input", User, Never, "A step cannot process the format or the columns of its input.",
        "Correct the field that the message mentions, or put a `format` or `map` step before the step.";
}
