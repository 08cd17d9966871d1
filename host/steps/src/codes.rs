//! The error codes of steps.

weir_protocol::codes! {
    STEP_REJECTED = "step-rejected", User, Never, "A step cannot process a record.",
        "Correct the step or the record. To set such records aside, give the pipeline a `dead_letter` sink.";
    STEP_INPUT = "step-input", User, Never, "A step does not fit the format or the columns of its input.",
        "Correct the field that the message names, or put a `format` or `map` step before the step.";
}
