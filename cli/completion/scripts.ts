/**
 * Shell completion scripts for `kubectl-berth`. Each script gets its completions from the hidden `__complete` command,
 * which prints one completion per line (with any description after a tab), then ":0" if the shell should also offer
 * file names or ":4" if not.
 * `kubectl berth` is completed by kubectl instead, which runs a program named `kubectl_complete-berth`.
 */

/**
 * Bash also splits words at `:` and `=`. For an IPv6 address it therefore replaces only the part after the last
 * separator (passed as $2), so the script removes the earlier part from each completion.
 * `read` is used without -r so that backslashes are handled as the shell handles them.
 */
const bash = `# bash completion for kubectl-berth
_kubectl_berth() {
  local line words word flag='' reply
  read -a words <<< "\${COMP_LINE:0:COMP_POINT}"
  [[ \${COMP_LINE:0:COMP_POINT} == *[[:space:]] ]] && words+=('')
  word=\${words[\${#words[@]}-1]}
  [[ $word == -*=* ]] && flag=\${word%%=*}=
  COMPREPLY=()
  while IFS= read -r line; do
    case $line in
      :0) compopt -o default 2> /dev/null ;;
      :4) compopt +o default 2> /dev/null ;;
      *)
        reply=$flag\${line%%$'\\t'*}
        COMPREPLY+=("\${reply#"\${word%"$2"}"}")
        ;;
    esac
  done < <(kubectl-berth __complete "\${words[@]:1}" 2> /dev/null)
}
complete -o default -F _kubectl_berth kubectl-berth
`;

const zsh = `#compdef kubectl-berth
_kubectl_berth() {
  local -a lines values shown
  local line
  lines=("\${(@f)$(kubectl-berth __complete "\${(@Q)words[2,CURRENT-1]}" "\${(Q)PREFIX}" 2> /dev/null)}")
  [[ $PREFIX == -*=* ]] && compset -P '*='
  for line in $lines; do
    case $line in
      :0) _files && return ;;
      :4) ;;
      *)
        values+=("\${line%%$'\\t'*}")
        shown+=("\${line/$'\\t'/  -- }")
        ;;
    esac
  done
  compadd -l -d shown -a values
}
if [[ $funcstack[1] == _kubectl-berth ]]; then
  _kubectl_berth
else
  (( $+functions[compdef] )) || { autoload -Uz compinit && compinit }
  compdef _kubectl_berth kubectl-berth
fi
`;

const fish = `# fish completion for kubectl-berth
function __kubectl_berth
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -l flag (string match -r -- '^-[^=]*=' "$word")
    for line in (kubectl-berth __complete $words[2..-1] "$word" 2> /dev/null)
        switch $line
            case :0
                __fish_complete_path (string replace -- "$flag" '' "$word") | string replace -r '^' -- "$flag"
            case :4
            case '*'
                printf '%s\\n' "$flag$line"
        end
    end
end
complete -c kubectl-berth -f -a '(__kubectl_berth)'
`;

export const COMPLETION_SCRIPTS = { bash, zsh, fish } as const;
export type Shell = keyof typeof COMPLETION_SCRIPTS;

export const COMPLETION_HELP = `
  bash   source <(kubectl berth completion bash)
  zsh    source <(kubectl berth completion zsh)
  fish   kubectl berth completion fish | source

These commands enable completion for kubectl-berth. To complete "kubectl berth" too, create the link that kubectl looks for:
  ln -s kubectl-berth "$(dirname "$(command -v kubectl-berth)")/kubectl_complete-berth"`;
