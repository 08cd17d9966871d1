"""The parts that run only inside the plugin, on the generated bindings `wit_world`."""
