# Completions, the sample settings and manual pages, made from what the built command says of itself.
if is_variable('coterie_command') and meson.can_run_host_binaries()
  shares = get_option('datadir')
  manual = get_option('mandir')
  pages = custom_target('pages',
    command: [find_program('make_pages.py'), coterie_command, files('../../docs/how-to/scripting.md'), '@OUTDIR@'],
    output: ['coterie', '_coterie', 'coterie.fish', 'coterie.1', 'coterie.toml.5', 'coterie.toml'],
    depend_files: files('command_help.py', 'man_pages.py'),
    install: true,
    install_dir: [shares / 'bash-completion/completions', shares / 'zsh/site-functions', shares / 'fish/vendor_completions.d',
      manual / 'man1', manual / 'man5', false],
  )
  alias_target('installed', coterie_command, coterie_bench, libcoterie, unisolated_library, pages)
endif
