foreach service : service_names
  subdir(service)
endforeach
uses = [kernel_dep, wire_dep, machine_dep, calendar_dep, base_dep]
uses_privately = [schemas_dep]
