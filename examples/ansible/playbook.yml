# Puts the local file at each witness, and applies the configuration once, through the local socket of one of them.
# With --check the document is tried and not applied. Beside this playbook stands your pointsman.yaml.
- name: Configure Pointsman
  hosts: witnesses
  become: true
  tasks:
    - name: Say what the configuration may run, and where secrets may go
      ansible.builtin.copy:
        dest: /etc/pointsman/pointsman-local.yaml
        owner: root
        mode: "0644"
        content: |
          allow:
            programs: [/etc/pointsman/hooks]
            secrets:
              - { secretFile: /etc/pointsman/tsig.key, to: [10.0.0.53:53] }

    - name: Apply the configuration
      run_once: true
      check_mode: false
      ansible.builtin.command:
        cmd: pointsman config apply - --json --by ansible {{ '--dry-run' if ansible_check_mode else '--yes' }}
        stdin: "{{ lookup('ansible.builtin.file', 'pointsman.yaml', rstrip=false) }}"
        stdin_add_newline: false
      register: applied
      changed_when: applied.rc == 0 and not (applied.stdout | from_json).trial.unchanged
      # Exit code 3: no witness or no leader answered, and nothing was done.
      until: applied.rc != 3
      retries: 3
      delay: 5
